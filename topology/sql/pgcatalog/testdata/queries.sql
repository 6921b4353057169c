-- The test replaces the lists in braces by the names that the catalog has.
SELECT relnamespace::regnamespace::text, relname, CASE WHEN c.oid < 10000 THEN c.oid END, attname,
  CASE WHEN relname ~ '^pg_' AND attname NOT IN ('attmissingval', 'subskiplsn') THEN atttypid END
FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 WHERE relname = ANY ('{TABLES}') ORDER BY relname, attnum;

SELECT oid, typname, typlen, typbyval, typtype, typcategory, typelem, typalign, typstorage, typcollation, typinput::text,
  format_type(oid, NULL), to_regtype(format_type(oid, NULL))::oid
FROM pg_type WHERE typname = ANY ('{TYPES}') ORDER BY oid;

SELECT oid::regclass::text, relkind, relnatts, relhasindex, relhasrules, relam, relreplident, pg_get_userbyid(relowner), relacl
FROM pg_class WHERE relnamespace = 'public'::regnamespace ORDER BY relname;

SELECT relname, attname, attnum, format_type(atttypid, atttypmod), attlen, attndims, attnotnull, attstorage, attcollation, attidentity
FROM pg_class c, pg_attribute WHERE attrelid = c.oid AND relnamespace = 2200 AND attnum > 0 ORDER BY 1, 3;

SELECT conname, conkey, indkey, indkey[0], indoption, pg_get_constraintdef(c.oid), pg_get_indexdef(conindid),
  pg_get_indexdef(conindid, 0, true), pg_get_indexdef(conindid, 1, false), pg_get_indexdef(conindid, 3, false)
FROM pg_constraint c JOIN pg_index ON indexrelid = conindid WHERE conrelid = 'public."Order Lines"'::regclass;

SELECT * FROM pg_indexes JOIN pg_tables USING (schemaname, tablename) WHERE schemaname = 'public';

SELECT to_regclass('CLICKS')::text, to_regclass('"CLICKS"'), to_regclass('columns'), 'information_schema.columns'::regclass::text,
  0::regclass::text, 7::regclass::text, 'decimal(4, 1)[]'::regtype::text, 'char'::regtype::oid, to_regtype('hstore'),
  current_user::regrole::text, format_type(1043, 14), format_type(7, NULL), current_schemas(true), current_setting('nothing', true);

SELECT word, catcode FROM pg_get_keywords() WHERE catcode <> 'U' ORDER BY 1;

SELECT table_catalog, table_name, table_type, column_name, ordinal_position, is_nullable, data_type, udt_name, numeric_precision,
  numeric_precision_radix, numeric_scale, column_default
FROM information_schema.tables JOIN information_schema.columns USING (table_catalog, table_schema, table_name)
WHERE table_schema = 'public' AND table_name <> 'daily' ORDER BY 2, 5;

SELECT * FROM information_schema.table_constraints NATURAL JOIN information_schema.key_column_usage
  NATURAL JOIN information_schema.constraint_column_usage WHERE table_schema = 'public' ORDER BY ordinal_position;

-- Grafana's query builder finds the schemas of the search path, and splits a table's name, with these functions.
SELECT quote_ident(table_name), quote_ident(column_name) FROM information_schema.columns
WHERE table_name = (parse_ident('public."Order Lines"'))[array_length(parse_ident('public."Order Lines"'), 1)] AND table_schema IN (
  SELECT CASE WHEN trim(path[n]) = '"$user"' THEN user ELSE trim(path[n]) END
  FROM string_to_array(current_setting('search_path'), ',') path, generate_series(array_lower(path, 1), array_upper(path, 1)) n)
ORDER BY 2;

SELECT current_setting('server_version_num')::int / 100, (SELECT extversion FROM pg_extension WHERE extname = 'timescaledb');

-- dbt lists relations, and finds the inputs of views, in these tables.
SELECT tablename, 'table' FROM pg_tables WHERE schemaname ILIKE 'public'
UNION ALL SELECT viewname, 'view' FROM pg_views WHERE schemaname ILIKE 'public'
UNION ALL SELECT matviewname, 'materialized' FROM pg_matviews ORDER BY 1;

SELECT DISTINCT v.relname, refobjid::regclass::text, deptype
FROM pg_class v JOIN pg_rewrite r ON ev_class = v.oid JOIN pg_depend ON objid = r.oid AND classid = 'pg_rewrite'::regclass
WHERE relnamespace = 2200 AND refobjid <> v.oid ORDER BY 1;

-- DBeaver joins these to each relation.
SELECT relname, description, pg_get_expr(relpartbound, c.oid), pg_get_partkeydef(c.oid), session_user
FROM pg_class c LEFT JOIN pg_description ON objoid = c.oid AND classoid = 'pg_class'::regclass WHERE relnamespace = 2200 ORDER BY 1;

-- pg_dump identifies an object by tableoid and oid, and compares its privileges with the default ones.
SELECT tableoid, n.*, obj_description(oid, 'pg_namespace'), (SELECT description FROM pg_description WHERE objoid = n.oid)
FROM (SELECT tableoid AS inner_oid, oid, nspname FROM pg_namespace) n, (SELECT tableoid FROM pg_am LIMIT 1) am WHERE oid = 2200;

SELECT a.tableoid::regclass::text, * FROM (SELECT 1 AS one) one LEFT JOIN pg_inherits a ON false;

SELECT kind, acldefault(kind::"char", current_user::regrole)::text, acldefault(kind::"char", 7)::text
FROM unnest('{c,r,s,d,f,l,L,n,p,t,F,S,T}'::text[]) kind;

SELECT * FROM pg_options_to_table('{a=b=c,d,e=}');

SELECT n, ('aé'::name)[n] FROM unnest('{-1,0,1,3,63,64}'::int[]) n;

-- TypeORM quotes every part of a name, and Sequelize finds tables among the statistics.
SELECT ('"' || current_database() || '"."public"."clicks"')::regclass::text, '"pg_catalog"."_int8"'::regtype::text;

SELECT relid::regclass::text FROM pg_statio_all_tables WHERE schemaname = 'public' ORDER BY relname;

-- DuckDB reads columns and keys in one result, in which each side pads the other's columns with NULL.
SELECT relname, attnum, attnotnull AS notnull, NULL AS key FROM pg_class c JOIN pg_attribute ON attrelid = c.oid
WHERE relnamespace = 2200 AND attnum > 0
UNION ALL SELECT relname, NULL, NULL, conkey FROM pg_class c JOIN pg_constraint ON conrelid = c.oid WHERE relnamespace = 2200 ORDER BY 1, 2;

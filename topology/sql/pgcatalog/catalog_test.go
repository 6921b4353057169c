package pgcatalog

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/rewrite"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// shopSchema is shop in PostgreSQL.
const shopSchema = `
CREATE TABLE "Order Lines" (price numeric(10, 2), "order" int8, line int4, tags text[], PRIMARY KEY ("order", line));
CREATE TABLE clicks (at timestamptz, day date, ratio float8, raw bytea, seen bool, extra jsonb);
CREATE VIEW recent AS SELECT at FROM clicks;
CREATE MATERIALIZED VIEW daily AS SELECT day, count(*) AS n FROM clicks GROUP BY day`

func shop() []Relation {
	columns := func(text string) (all []row.Column) {
		for column := range strings.FieldsSeq(text) {
			all = append(all, parseColumn(column))
		}
		return all
	}
	lines := columns("price:numeric order:int8 line:int4 tags:_text")
	lines[0].Type = row.Type{Kind: row.Decimal, Precision: 10, Scale: 2}
	return []Relation{
		{Name: "Order Lines", Kind: Table, Columns: lines, Key: []int{1, 2}, Readable: true},
		{Name: "clicks", Kind: Table, Columns: columns("at:timestamptz day:date ratio:float8 raw:bytea seen:bool extra:jsonb"), Writable: true},
		{Name: "recent", Kind: View, Columns: columns("at:timestamptz"), Definition: "SELECT at FROM clicks", Reads: []string{"clicks"}},
		{Name: "daily", Kind: MaterializedView, Columns: columns("day:date n:int8"), Key: []int{0}, Definition: "…", Reads: []string{"clicks"}},
	}
}

// query returns the rows of a query over the catalog as text.
func query(c *Catalog, text string) (rows [][]string, err error) {
	parsed, err := syntax.ParseDialect(text, syntax.Postgres)
	if err != nil {
		return nil, err
	}
	scope := expr.Scope{Dialect: syntax.Postgres, Functions: c.Functions()}
	plan, err := bind.Query(parsed[0].(*syntax.Query), bind.Env{Scope: scope, Relation: func(schema, name syntax.Name) (bind.Relation, error) {
		if columns, rows, ok := c.Table(schema, name); ok {
			return bind.Relation{Columns: columns, Rows: rows()}, nil
		}
		return bind.Relation{}, syntax.Codef("42P01", name.Pos, "no table %s", name.Text)
	}})
	if err == nil {
		plan, err = rewrite.ForBatch(plan, scope)
	}
	if err != nil {
		return nil, err
	}
	env := batch.Env{Scope: scope, MemoryBytes: 64 << 20, Parameters: make(row.Row, len(plan.Parameters))}
	err = batch.Run(context.Background(), plan, env, func(r row.Row) error {
		texts := make([]string, len(r))
		for i, v := range r {
			if texts[i] = "NULL"; v.Set {
				texts[i] = string(pgtext.Append(nil, plan.Root.Columns[i].Type, v, nil))
			}
		}
		rows = append(rows, texts)
		return nil
	})
	return rows, err
}

// Goal: the catalog reports the session, its permissions and its functions, which PostgreSQL cannot be asked about. Method: queries
// with their rows or their SQLSTATE.
func TestSessionInCatalog(t *testing.T) {
	twice := expr.Func("twice", func(n int64) int64 { return 2 * n })
	changed := map[string]string{"statement_timeout": "2s"}
	c := New(Session{User: "ann", Database: "shop", Settings: changed, UDFs: []expr.Function{twice}}, shop)
	for text, want := range map[string]string{
		`SELECT user, current_catalog, datname, pg_get_userbyid(datdba) FROM pg_database`:         "[[ann shop shop ann]]",
		`SELECT setting, current_setting(name) FROM pg_settings WHERE source = 'session'`:         "[[2000 2s]]",
		`SELECT has_table_privilege('clicks', 'select'), has_table_privilege('clicks', 'insert')`: "[[f t]]",
		`SELECT has_table_privilege('bob', 'clicks', 'insert'), pg_has_role('ann', 'usage')`:      "[[NULL t]]",
		`SELECT proname, pg_get_function_result(oid) FROM pg_proc WHERE pronamespace = 2200`:      "[[twice BIGINT]]",
		`SELECT column_name FROM information_schema.columns WHERE table_name = 'daily'`:           "[[day] [n]]",
		`SELECT pg_get_viewdef('recent'), pg_get_viewdef('clicks')`:                               "[[ SELECT at FROM clicks; NULL]]",
		`SELECT objid::regproc::text FROM pg_depend JOIN pg_extension e ON refobjid = e.oid`:      "[[twice]]",
		`SELECT tableoid FROM pg_tables`:                                                          "42703",
		`SELECT 'other.public.clicks'::regclass`:                                                  "42P01",
		`SELECT acldefault('x', 1)`:                                                               "22023",
		`SELECT * FROM pg_options_to_table('{NULL}')`:                                             "22004",
		`SELECT 'nowhere'::regclass`:                                                              "42P01",
		`SELECT * FROM columns`:                                                                   "42P01",
		`SELECT current_setting('nothing')`:                                                       "42704",
		`SELECT set_config('jit', 'on', true)`:                                                    "0A000",
	} {
		rows, err := query(c, text)
		got := fmt.Sprint(rows)
		if err != nil {
			got = syntax.Errors(err)[0].Code
		}
		if got != want {
			t.Errorf("%s\ngot %s, %v\nwant %s", text, got, err, want)
		}
	}
}

// Goal: a query that needs no relation does not list them. Method: a list that fails the test.
func TestRelationsAreListedLazily(t *testing.T) {
	c := New(Session{}, func() []Relation { t.Error("listed"); return nil })
	if rows, err := query(c, "SELECT version(), format_type(oid, NULL) FROM pg_type"); len(rows) != len(types) {
		t.Errorf("%d rows, %v", len(rows), err)
	}
}

// Goal: an OID does not depend on other relations, and is never shared. Method: add two names with the same CRC-32.
func TestOIDsAreStableAndDistinct(t *testing.T) {
	const one, other = "plumless", "buckeroo"
	before := New(Session{}, shop)
	after := New(Session{}, func() []Relation { return append(shop(), Relation{Name: one}, Relation{Name: other}) })
	if hashOID(one) != hashOID(other) || after.className(after.findClass(one)) != one || after.className(after.findClass(other)) != other {
		t.Errorf("%d and %d", after.findClass(one), after.findClass(other))
	}
	if oid := before.findClass("clicks"); oid < firstUserOID || oid != after.findClass("clicks") {
		t.Errorf("%d, then %d", oid, after.findClass("clicks"))
	}
}

// Goal: no row names a column that its table lacks, which would be dropped. Method: compare the keys of all rows with tables.txt.
func TestRowsFitTheirTables(t *testing.T) {
	c, filled := New(Session{}, shop), 0
	for _, table := range tables() {
		if contents[table.name] == nil {
			continue
		}
		filled++
		for _, f := range contents[table.name](c) {
			for _, column := range table.columns {
				if v := f[column.Name]; v != nil && !valueOf(v).Set {
					t.Fatalf("%s.%s has a %T", table.name, column.Name, v)
				}
				delete(f, column.Name)
			}
			if len(f) > 0 && table.name != "constraint_column_usage" { // which shares the rows of key_column_usage
				t.Fatalf("%s has no %v", table.name, f)
			}
		}
	}
	if filled != len(contents) {
		t.Errorf("%d of %d tables are defined", filled, len(contents))
	}
}

// Goal: a setting that would change results is refused unless it is honoured. Method: values with their normal form or SQLSTATE.
func TestSettingValues(t *testing.T) {
	for assignment, want := range map[string]string{
		"statement_timeout=1.5min": "90s", "statement_timeout=60000": "1min", "statement_timeout=-1": "22023", "lock_timeout=NaN": "22023",
		"timezone=europe/berlin": "Europe/Berlin", "timezone=5.5": "UTC-05:30", "timezone=Local": "22023", "timezone=../x": "22023",
		"datestyle=iso": "ISO, MDY", "datestyle=German": "22023", "datestyle=ISO, DMY": "22023", "intervalstyle=iso_8601": "22023",
		"client_encoding='utf-8'": "UTF8", "client_encoding=LATIN1": "22023", "extra_float_digits=0": "22023", "bytea_output=escape": "22023",
		"standard_conforming_strings=off": "22023", "search_path=x, public": "x, public", "search_path=x y": "22023",
		"transaction_isolation=serializable": "22023", "server_version=9": "55P02", "role=admin": "42704",
	} {
		name, got, _ := strings.Cut(assignment, "=")
		s, err := FindSetting(name)
		if err == nil {
			got, err = s.Normalize(got)
		}
		if err != nil {
			got = syntax.Errors(err)[0].Code
		}
		if got != want {
			t.Errorf("%s: %s, want %s", assignment, got, want)
		}
	}
}

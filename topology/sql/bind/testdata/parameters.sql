-- Statements over shop.sql, one a line, each with the types that PostgreSQL infers for its parameters.
SELECT $1; -- text
SELECT $1::int + $2; -- integer, integer
SELECT * FROM orders WHERE id = $1 AND $2 < placed AND sku LIKE $3; -- bigint, timestamp with time zone, text
SELECT * FROM products WHERE price BETWEEN $1 AND $2 OR weight IN ($3, 1); -- numeric, numeric, double precision
SELECT * FROM customers WHERE id = ANY ($1) AND $2; -- integer[], boolean
SELECT * FROM customers WHERE $1 LIMIT $3 OFFSET $2; -- boolean, bigint, bigint
SELECT * FROM products WHERE $1 = ANY (tags); -- text
SELECT * FROM customers WHERE joined = $1 OR $1 IS NULL; -- date
SELECT coalesce(boss, $1), CASE WHEN $2 THEN $3 ELSE salary END, upper($4) FROM staff; -- integer, boolean, integer, text
SELECT team FROM staff GROUP BY team HAVING count(*) > $1; -- bigint
SELECT date_trunc($1, placed), sum(quantity * $2) FROM orders GROUP BY date_trunc($1, placed); -- text, integer
SELECT $1 IN (SELECT id FROM orders WHERE quantity = $2); -- bigint, integer
SELECT $1 UNION SELECT joined FROM customers; -- date
SELECT length(x) FROM (SELECT $1 AS x) t; -- text
VALUES ($1, $2), (1, NULL); -- integer, text
SELECT * FROM generate_series(1, $1), unnest($2::text[]); -- integer, text[]
SELECT lag(id, $1, $2) OVER (), count(*) OVER (ROWS $3 PRECEDING) FROM orders; -- integer, bigint, bigint
WITH unused AS (SELECT 1 FROM staff WHERE id = $1) SELECT 1; -- integer
INSERT INTO refunds VALUES ($1, $2); -- bigint, numeric
INSERT INTO clicks (seen, ms) VALUES ($2, $1 + 1); -- integer, timestamp with time zone

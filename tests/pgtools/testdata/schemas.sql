-- One statement a line. Both servers run them after shop.sql, and many must fail.
CREATE SCHEMA eu
CREATE SCHEMA eu
CREATE SCHEMA IF NOT EXISTS eu
CREATE SCHEMA pg_mine
CREATE SCHEMA us
CREATE TABLE nowhere.t (id int PRIMARY KEY)
CREATE TABLE eu.orders (id int PRIMARY KEY, n int NOT NULL DEFAULT 5, note text CHECK (note <> ''))
CREATE TABLE :DBNAME.eu.orders (id int PRIMARY KEY)
INSERT INTO :DBNAME.eu.orders (id) VALUES (1), (2), (3)
UPDATE :DBNAME.eu.orders SET n = orders.n + 1 WHERE id = 2
DELETE FROM eu.orders WHERE id = 3
INSERT INTO eu.orders VALUES (1, 7) ON CONFLICT ON CONSTRAINT orders_pkey DO UPDATE SET n = orders.n + excluded.n
SELECT orders.id, eu.orders.n FROM :DBNAME.eu.orders ORDER BY 1
COPY :DBNAME.eu.orders (note) TO STDOUT
BEGIN\; LOCK :DBNAME.eu.orders IN ACCESS SHARE MODE\; COMMIT
SELECT * FROM us.orders
SELECT column_name, is_nullable, column_default FROM information_schema.columns WHERE table_schema = 'eu' ORDER BY ordinal_position
SELECT conname, contype, conkey FROM pg_constraint WHERE conrelid = 'eu.orders'::regclass ORDER BY 1

-- The search path chooses tables, and where CREATE goes. A view keeps what it has chosen.
SELECT count(*), current_schema(), current_schemas(true), pg_table_is_visible('eu.orders'::regclass) FROM orders
SET search_path = missing, eu, public
SELECT count(*), current_schema(), current_schemas(true), 'public.orders'::regclass, 'eu.orders'::regclass FROM orders
SELECT count(*) FROM customers
SELECT count(*) FROM large_orders
INSERT INTO orders (id) VALUES (4)
CREATE VIEW mine AS SELECT orders.id, name FROM orders JOIN customers ON customers.id = orders.id
CREATE MATERIALIZED VIEW sums AS WITH orders AS (SELECT n FROM orders) SELECT sum(n) AS total FROM orders
CREATE VIEW broken AS SELECT nothing FROM orders
PREPARE counted AS SELECT count(*) FROM orders WHERE orders IS NOT NULL OR true
INSERT INTO orders (id) VALUES (5)
EXECUTE counted
SET search_path = public, eu
EXECUTE counted
SELECT * FROM mine ORDER BY 1
SET search_path = us
SELECT * FROM orders
SELECT * FROM eu.mine ORDER BY 1
SELECT count(*) FROM pg_class WHERE relname = 'mine' AND NOT pg_table_is_visible(oid)
SET search_path = ''
CREATE TABLE t (id int PRIMARY KEY)
SELECT current_schema(), current_schemas(false)
RESET search_path
REFRESH MATERIALIZED VIEW eu.sums
REFRESH MATERIALIZED VIEW eu.mine
SELECT * FROM eu.sums

-- Dependents and comments follow a renamed relation, and its former name is free.
COMMENT ON SCHEMA eu IS 'Europe'
COMMENT ON TABLE eu.orders IS 'Orders'
COMMENT ON COLUMN :DBNAME.eu.orders.n IS 'How many'
COMMENT ON COLUMN eu.orders.nothing IS 'x'
COMMENT ON TABLE eu.mine IS 'x'
COMMENT ON MATERIALIZED VIEW eu.sums IS 'Sums'
ALTER TABLE eu.orders RENAME TO mine
ALTER VIEW eu.orders RENAME TO other
ALTER TABLE IF EXISTS eu.nothing RENAME TO other
ALTER TABLE eu.orders RENAME TO "Old Orders"
SELECT * FROM eu.orders
CREATE TABLE eu.orders (id int CONSTRAINT second PRIMARY KEY)
INSERT INTO eu.orders VALUES (3)
INSERT INTO eu."Old Orders" (id, n) VALUES (6, 100)
ALTER MATERIALIZED VIEW eu.sums RENAME TO total
REFRESH MATERIALIZED VIEW eu.total
SELECT * FROM eu.total, eu.mine, eu.orders ORDER BY 2
ALTER TABLE customers RENAME TO clients
SELECT * FROM customers
INSERT INTO customers (id) VALUES (9)
SELECT * FROM best, eu.mine ORDER BY 3
ALTER TABLE clients RENAME TO customers
SELECT count(*) FROM customers
SELECT obj_description('eu'::regnamespace, 'pg_namespace'), obj_description('eu.total'::regclass), col_description('eu."Old Orders"'::regclass, 2)
COMMENT ON MATERIALIZED VIEW eu.total IS NULL
SELECT relname, objsubid, description FROM pg_description JOIN pg_class c ON c.oid = objoid WHERE relnamespace = 'eu'::regnamespace ORDER BY 2
ALTER TABLE eu.total OWNER TO CURRENT_USER

-- A key that comes after the views.
CREATE TABLE us.late (id int NOT NULL, n int)
CREATE MATERIALIZED VIEW us.copied AS SELECT id, n FROM us.late
CREATE MATERIALIZED VIEW us.counted AS SELECT count(*), sum(n) FROM us.copied
ALTER TABLE us.late ADD PRIMARY KEY (nothing)
ALTER TABLE ONLY us.late ADD CONSTRAINT late_key PRIMARY KEY (id)
ALTER TABLE us.late ADD PRIMARY KEY (n)
INSERT INTO us.late VALUES (1, 1), (2, 2)
UPDATE us.late SET n = 10 WHERE id = 1
REFRESH MATERIALIZED VIEW us.copied
REFRESH MATERIALIZED VIEW us.counted
SELECT * FROM us.counted

DROP TABLE eu.orders, eu."Old Orders" RESTRICT
DROP TABLE eu.orders, eu.nothing
DROP VIEW IF EXISTS large_orders, nothing, best
DROP SCHEMA eu
DROP SCHEMA nowhere
DROP SCHEMA IF EXISTS nowhere, eu, us CASCADE
SELECT nspname, relname FROM pg_namespace n LEFT JOIN pg_class ON n.oid = relnamespace WHERE nspname IN ('public', 'eu', 'us') ORDER BY 2

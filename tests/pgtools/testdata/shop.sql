-- Both servers run this as it is.
CREATE TABLE customers (id bigint PRIMARY KEY, name text, balance numeric(10, 2), tags text[]);
CREATE TABLE orders (
  customer bigint, line int, amount double precision, paid boolean, placed timestamptz, due date, receipt bytea,
  PRIMARY KEY (customer, line)
);
INSERT INTO customers VALUES (1, 'Ada, "A"', 12.5, ARRAY['a b', 'c']), (2, 'Zoë ''Z''', -0.05, NULL), (3, '', NULL, ARRAY['']);
INSERT INTO orders VALUES
  (1, 1, 19.5, true, '2024-03-01 10:00:00+00', '2024-03-31', '\x00ff'),
  (1, 2, 250, false, '2024-03-01 10:02:30.25+00', NULL, NULL),
  (2, 1, 0.125, true, '2024-03-02 03:00:00+00', '1999-12-31', '\x');
CREATE VIEW large_orders AS SELECT customer, amount FROM orders WHERE amount > 100;
CREATE MATERIALIZED VIEW totals AS SELECT customer, count(*) AS orders, sum(amount) AS total FROM orders GROUP BY customer;
-- Its name comes before those of its inputs, so a dump has the right order only if it knows what depends on what.
CREATE VIEW best AS SELECT name, total FROM customers JOIN totals ON customer = id WHERE id IN (SELECT customer FROM large_orders);

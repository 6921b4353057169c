-- A small shop, in statements that PostgreSQL also accepts once STREAM is replaced by TABLE.
CREATE TABLE customers (id INT PRIMARY KEY, name TEXT, country TEXT, joined DATE, vip BOOLEAN);
CREATE TABLE products (sku TEXT PRIMARY KEY, category TEXT, price DECIMAL(8, 2), weight DOUBLE PRECISION, tags TEXT[]);
CREATE TABLE orders (id BIGINT PRIMARY KEY, customer_id INT, sku TEXT, quantity INT, status TEXT, placed TIMESTAMPTZ);
CREATE TABLE staff (id INT PRIMARY KEY, name TEXT, boss INT, team TEXT, salary INT);
CREATE STREAM clicks (customer_id INT, page TEXT, ms BIGINT, seen TIMESTAMPTZ);
CREATE STREAM refunds (order_id BIGINT, amount DECIMAL(8, 2));

INSERT INTO customers VALUES (1, 'Ada', 'DE', '2023-01-15', true), (2, 'Ben', 'DE', '2023-02-01', false), (3, 'Cleo', 'FR', '2023-02-20', NULL),
  (4, 'Dev', NULL, '2024-01-05', false), (5, 'Eve', 'US', NULL, true), (6, 'ada', NULL, '2024-03-01', false);
INSERT INTO products VALUES ('pen', 'office', 1.50, 0.25, ARRAY['blue', 'cheap']), ('ink', 'office', 7.25, 0.5, ARRAY['blue']),
  ('mug', 'home', 7.25, 1.5, NULL), ('rug', 'home', 120.00, 8, ARRAY['wool', 'blue', 'large']), ('kit', NULL, NULL, NULL, ARRAY['cheap']);
INSERT INTO orders VALUES (10, 1, 'pen', 4, 'paid', '2024-01-01T09:00:00Z'), (11, 1, 'ink', 1, 'paid', '2024-01-01T17:30:00Z'),
  (12, 2, 'pen', 10, 'open', '2024-01-02T08:15:00Z'), (13, 3, 'rug', 1, 'paid', '2024-01-04T12:00:00Z'),
  (14, 1, 'mug', 2, 'returned', '2024-02-01T10:00:00Z'), (15, NULL, 'mug', 2, 'paid', '2024-02-02T23:59:59Z'),
  (16, 9, 'hat', 3, NULL, '2024-02-03T00:00:00Z'), (17, 3, 'pen', NULL, 'open', '2024-03-10T06:45:00Z'), (18, 4, 'ink', 4, 'paid', NULL);
INSERT INTO staff VALUES (1, 'Mia', NULL, 'board', 900), (2, 'Noa', 1, 'sales', 500), (3, 'Oli', 1, 'dev', 700), (4, 'Pia', 2, 'sales', 500),
  (5, 'Quin', 3, 'dev', 750), (6, 'Rae', 3, 'dev', 400), (7, 'Sam', 6, 'dev', NULL);
INSERT INTO clicks VALUES (1, '/', 120, '2024-01-01T08:00:00Z'), (1, '/cart', 340, '2024-01-01T08:04:00Z'), (1, '/pay', 90, '2024-01-01T08:50:00Z'),
  (2, '/', 80, '2024-01-01T08:07:00Z'), (2, '/', 80, '2024-01-01T08:07:00Z'), (NULL, '/', NULL, '2024-01-01T09:10:00Z'),
  (3, '/cart', 1500, '2024-01-04T11:30:00Z'), (NULL, NULL, 15, '2024-01-04T11:31:00Z');

CREATE VIEW sales AS SELECT o.id, o.customer_id, p.category, o.quantity * p.price AS total FROM orders o JOIN products p USING (sku);
CREATE VIEW spending (customer, spent) AS SELECT customer_id, sum(total), count(*) FROM sales GROUP BY 1;
CREATE VIEW labels AS SELECT id, name || country AS label, (id / 2.0)::int AS half FROM customers WHERE (name || country IS NULL OR id < 3) AND id > 0;

-- The application's tables, in PostgreSQL.
CREATE SCHEMA app;
CREATE TABLE app.customers (id int PRIMARY KEY, name text NOT NULL, country text NOT NULL);
CREATE TABLE app.orders (
  id int PRIMARY KEY,
  customer_id int NOT NULL REFERENCES app.customers ON DELETE CASCADE,
  status text NOT NULL,
  total numeric(10, 2) NOT NULL,
  placed date NOT NULL
);
INSERT INTO app.customers VALUES (1, 'Ada', 'GB'), (2, 'Kofi', 'GH'), (3, 'Mei', 'JP'), (4, 'Noor', 'NL');
INSERT INTO app.orders VALUES
  (1, 1, 'paid', 40.00, '2026-01-05'),
  (2, 1, 'refunded', 15.50, '2026-01-09'),
  (3, 2, 'paid', 22.25, '2026-01-20'),
  (4, 3, 'open', 99.00, '2026-02-02'),
  (5, 4, 'paid', 18.00, '2026-02-11');

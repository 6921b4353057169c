CREATE TABLE customers (id BIGINT PRIMARY KEY, country VARCHAR)
  WITH (KAFKA_TOPIC = 'shop.shop_example.customers', PARTITIONS = 3);

CREATE STREAM orders (customer BIGINT, total DECIMAL(10, 2), placed TIMESTAMP)
  WITH (KAFKA_TOPIC = 'shop.shop_example.orders', PARTITIONS = 3);

CREATE TABLE revenue AS
  SELECT c.country, COUNT(*) AS orders, SUM(o.total) AS total, MAX(o.placed) AS latest
  FROM orders o JOIN customers c ON o.customer = c.id
  GROUP BY c.country;

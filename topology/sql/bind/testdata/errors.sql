-- Queries over shop.sql that PostgreSQL refuses, one a line, each with its SQLSTATE and a part of Millstream's message.
SELECT nmae FROM customers; -- 42703 1:8: there is no column nmae in customers; did you mean name?
SELECT nope FROM customers WHERE other = 1; -- 42703 1:34: there is no column other
SELECT c.sku FROM customers c, orders; -- 42703 no column sku in customers
SELECT * FROM customers WHERE name = "Ada"; -- 42703 single quotes
SELECT id + 1 AS later FROM customers WHERE later > 2; -- 42703 repeat its expression
SELECT count(*) AS n FROM customers HAVING n > 2; -- 42703 repeat its expression
SELECT * FROM nowhere; -- 42P01 nowhere
SELECT customers.id FROM customers c; -- 42P01 is called c here
SELECT order_s.* FROM orders; -- 42P01 did you mean orders?
SELECT * FROM customers c, (SELECT c.id) t; -- 42P01 no stream or table c at this place
SELECT * FROM customers c, orders o JOIN staff s ON s.id = c.id; -- 42P01 no stream or table c at this place
SELECT id FROM customers, orders; -- 42702 write customers.id or orders.id
SELECT a FROM (SELECT 1 a, 2 a) t; -- 42702 several columns a
SELECT id a, name a FROM customers ORDER BY a; -- 42702 write a number
SELECT * FROM customers, Customers; -- 42712 named twice
SELECT *; -- 42601 no FROM
SELECT * FROM refunds r (a, b, c); -- 42P10 3 names for the 2 columns
SELECT * FROM customers WHERE id; -- 42804 takes a condition
SELECT * FROM customers JOIN orders USING (sku); -- 42703 on both sides
SELECT * FROM customers JOIN orders USING (id, id); -- 42701 twice
SELECT * FROM customers CROSS JOIN staff JOIN orders USING (id); -- 42702 several columns id
SELECT * FROM customers JOIN products p (id) USING (id); -- 42804 CAST
SELECT * FROM products RIGHT JOIN unnest(tags) t ON true; -- 42P10 cannot refer to the left
SELECT name, count(*) FROM customers; -- 42803 add it to GROUP BY
SELECT sku FROM orders o JOIN customers c ON c.id = customer_id GROUP BY c.id; -- 42803 sku differs within a group
SELECT name FROM customers GROUP BY ROLLUP (id); -- 42803 name differs
SELECT team FROM staff GROUP BY team ORDER BY salary; -- 42803 salary differs
SELECT (SELECT s.salary) FROM staff s GROUP BY team; -- 42803 salary differs
SELECT sum(salary) OVER () FROM staff GROUP BY team; -- 42803 salary differs
SELECT 1 FROM staff WHERE count(*) > 1; -- 42803 cannot stand in WHERE
SELECT 1 FROM staff s WHERE id = (SELECT max(s.id)); -- 42803 cannot stand in WHERE
SELECT max(count(*)) FROM staff; -- 42803 arguments of an aggregate
SELECT count(*) FROM staff GROUP BY 1; -- 42803 refers to an aggregate
SELECT grouping(id) FROM staff GROUP BY team; -- 42803 expressions of GROUP BY
SELECT team FROM staff GROUP BY 2; -- 42P10 the result has 1
SELECT team FROM staff ORDER BY 'team'; -- 42601 without single quotes
SELECT DISTINCT team FROM staff ORDER BY id; -- 42P10 select this too
SELECT DISTINCT ON (team) id FROM staff ORDER BY id; -- 42P10 has to begin with
SELECT 1 FROM staff WHERE rank() OVER () = 1; -- 42P20 in a subquery
SELECT rank() OVER () FROM staff GROUP BY 1; -- 42P20 refers to a window function
SELECT row_number() FROM staff; -- 42809 write OVER
SELECT upper(name) OVER () FROM staff; -- 42809 is neither
SELECT lag() OVER () FROM staff; -- 42883 write LAG(x
SELECT count(DISTINCT id) OVER () FROM staff; -- 0A000 DISTINCT
SELECT count(*) OVER (ROWS id PRECEDING) FROM staff; -- 42P10 write a constant
SELECT count(*) OVER (ORDER BY id, boss RANGE 1 PRECEDING) FROM staff; -- 42P20 one
SELECT count(*) OVER (ORDER BY name RANGE 1 PRECEDING) FROM staff; -- 0A000 write ROWS
SELECT 1 FROM products WHERE unnest(tags) = 'blue'; -- 0A000 move it to FROM
SELECT CASE WHEN price > 1 THEN unnest(tags) END FROM products; -- 0A000 cannot stand in CASE
SELECT (SELECT id, name FROM staff); -- 42601 one column, not 2
SELECT 1 IN (SELECT id, boss FROM staff); -- 42601 1 and 2
SELECT 1 IN (SELECT name FROM staff); -- 42883 CAST
SELECT 1 UNION SELECT 1, 2; -- 42601 same number of columns
SELECT id FROM staff EXCEPT SELECT name FROM staff; -- 42804 cannot match INT with VARCHAR
VALUES (1), (true); -- 42804 cannot match
SELECT 1 LIMIT true; -- 42804 takes a number
WITH a AS (SELECT 1), a AS (SELECT 2) SELECT 1; -- 42712 twice
WITH a AS (SELECT nope) SELECT 1; -- 42703 nope
WITH a AS (SELECT * FROM b), b AS (SELECT 1) SELECT * FROM a; -- 42P01 1:26:
WITH RECURSIVE a AS (SELECT * FROM a) SELECT * FROM a; -- 42P19 after its last UNION
WITH RECURSIVE a (n) AS (SELECT 1 UNION SELECT a.n FROM a, a b) SELECT * FROM a; -- 42P19 only once
WITH RECURSIVE a (n) AS (SELECT 1 UNION SELECT (SELECT n FROM a)) SELECT * FROM a; -- 42P19 in the FROM
WITH RECURSIVE a (n) AS (SELECT 1 UNION SELECT n + 0.5 FROM a) SELECT * FROM a; -- 42804 in later rounds
SELECT uper(name) FROM staff; -- 42883 did you mean upper?
SELECT 1 UNION SELECT 'one'; -- 22P02 1:23:
SELECT (SELECT id FROM staff); -- 21000 row
SELECT 1 / (id - 1) FROM staff; -- 22012 division by zero
SELECT 1 LIMIT -1; -- 2201W negative

-- Queries over shop.sql that PostgreSQL answers. One with a final ORDER BY has a total order.

-- Select lists and names
SELECT 1;
SELECT 1 + 1, 'a', NULL, 1.5, 3000000000;
SELECT * FROM customers;
SELECT c.*, c.id FROM customers c;
SELECT ID, Name AS Who, country "Where" FROM Customers;
SELECT id AS a, name AS a FROM customers;
SELECT upper(name), id::text, 1::bigint, '2024-01-01'::date, CASE WHEN vip THEN 1 END, CASE WHEN vip THEN 'x' ELSE name END FROM customers;
SELECT tags[1], tags[1:2], ARRAY[price], coalesce(category, 'none'), nullif(sku, 'pen'), -weight FROM products;
SELECT extract(year FROM placed), placed::date, INTERVAL '1 day', trim(status), substring(sku FROM 2) FROM orders;
SELECT name::varchar(2), position('a' IN name) FROM customers;
SELECT a, b, country FROM customers AS c (a, b);
SELECT public.customers.name FROM public.customers;
SELECT 1 WHERE false;
SELECT id FROM customers WHERE NULL;
SELECT id FROM customers WHERE 't';
SELECT id FROM customers WHERE id > 2 AND 't';
SELECT id FROM orders WHERE placed >= '2024-02-01' AND status IS DISTINCT FROM 'open' AND quantity BETWEEN 1 AND '3';
SELECT sku FROM products WHERE 'blue' = ANY (tags) AND sku LIKE '%n%';
SELECT to_jsonb(s) FROM staff s;
SELECT (c).name, (c).* FROM customers c;
SELECT FROM customers;

-- Order and limits
SELECT name FROM customers ORDER BY name;
SELECT name FROM customers ORDER BY country DESC, id;
SELECT name, country FROM customers ORDER BY 2 NULLS FIRST, 1 DESC;
SELECT -id AS id FROM customers ORDER BY id;
SELECT -id AS id FROM customers ORDER BY id + 0;
SELECT -id AS "Id" FROM customers ORDER BY id;
SELECT id, id FROM customers ORDER BY id DESC, 1;
SELECT id FROM orders ORDER BY quantity * 2 DESC NULLS LAST, id LIMIT 3;
SELECT id FROM orders ORDER BY id LIMIT 2 OFFSET 3;
SELECT id FROM orders ORDER BY id OFFSET 7 ROWS FETCH FIRST 1 ROW ONLY;
SELECT id FROM orders ORDER BY id LIMIT NULL OFFSET '6';
SELECT id FROM orders LIMIT 0;
SELECT id FROM orders ORDER BY id LIMIT (SELECT count(*) FROM products) - 1;
(SELECT id FROM orders ORDER BY placed, id LIMIT 4);
SELECT * FROM (SELECT name FROM staff ORDER BY salary DESC NULLS LAST LIMIT 3) top ORDER BY name DESC;

-- DISTINCT
SELECT DISTINCT country FROM customers;
SELECT DISTINCT * FROM clicks;
SELECT DISTINCT lower(name) FROM customers ORDER BY LOWER(customers.name) DESC;
SELECT DISTINCT count(*) FROM orders GROUP BY sku;
SELECT DISTINCT team, max(salary) OVER (PARTITION BY team) FROM staff;
SELECT DISTINCT ON (customer_id) customer_id, id FROM orders ORDER BY customer_id, placed DESC;
SELECT DISTINCT ON (team) name FROM staff ORDER BY team DESC, salary, id LIMIT 2;
SELECT DISTINCT ON (2, 1) status, sku, id FROM orders ORDER BY status, sku, id DESC;
SELECT DISTINCT ON (page) page FROM clicks;

-- Joins
SELECT * FROM orders o JOIN customers c ON c.id = o.customer_id;
SELECT o.id, name FROM orders o LEFT JOIN customers c ON c.id = customer_id AND vip;
SELECT o.id, name FROM orders o LEFT JOIN customers c ON c.id = customer_id WHERE vip;
SELECT o.id, name FROM orders o RIGHT JOIN customers c ON c.id = customer_id AND quantity > 1;
SELECT o.id, c.id FROM orders o FULL JOIN customers c ON c.id = customer_id;
SELECT name FROM customers c LEFT JOIN orders o ON c.id = customer_id WHERE o.id IS NULL;
SELECT name, p.sku FROM customers c, orders o, products p WHERE c.id = o.customer_id AND p.sku = o.sku AND price > 5;
SELECT count(*) FROM customers CROSS JOIN products;
SELECT * FROM orders JOIN products USING (sku);
SELECT * FROM orders RIGHT JOIN products USING (sku);
SELECT sku, orders.sku, products.sku FROM orders FULL JOIN products USING (sku);
SELECT id, count(*) FROM orders FULL JOIN customers USING (id) FULL JOIN staff USING (id) GROUP BY id;
SELECT orders.sku, count(*) FROM orders LEFT JOIN products USING (sku) GROUP BY sku;
SELECT * FROM orders NATURAL JOIN clicks;
SELECT * FROM customers NATURAL LEFT JOIN staff;
SELECT count(*) FROM products NATURAL JOIN staff;
SELECT j.sku, j.price FROM (orders JOIN products USING (sku)) j WHERE j.quantity > 1;
SELECT name, price FROM customers c LEFT JOIN (orders o JOIN products p ON p.sku = o.sku AND price > 2) ON customer_id = c.id;
SELECT s.name, b.name FROM staff s JOIN staff b ON s.boss = b.id AND s.salary >= b.salary;
SELECT a.sku, b.sku FROM products a JOIN products b ON a.price < b.price OR a.sku = b.sku;
SELECT a.id, b.id FROM customers a JOIN customers b ON a.country IS NOT DISTINCT FROM b.country AND a.id < b.id;
SELECT o.id, page FROM orders o JOIN clicks k ON k.customer_id = o.customer_id AND seen BETWEEN placed - INTERVAL '30 minutes' AND placed;
SELECT o.id, s.name FROM orders o JOIN staff s ON o.id - 10 = s.id;
SELECT o.id, one FROM orders o LEFT JOIN (SELECT id, 1 AS one FROM customers) c ON c.id = customer_id;
SELECT name, o.id FROM customers c LEFT JOIN orders o ON o.id = (SELECT max(id) FROM orders WHERE customer_id = c.id);
SELECT name, count(o) FROM customers c LEFT JOIN orders o ON customer_id = c.id GROUP BY name;
SELECT id, amount FROM orders LEFT JOIN refunds ON order_id = id;

-- LATERAL, and functions that return rows
SELECT name, o.id FROM customers c, LATERAL (SELECT id FROM orders WHERE customer_id = c.id ORDER BY placed DESC LIMIT 2) o;
SELECT name, o.id FROM customers c LEFT JOIN LATERAL (SELECT id FROM orders WHERE customer_id = c.id ORDER BY id LIMIT 1) o ON true;
SELECT name, n FROM customers c CROSS JOIN LATERAL (SELECT count(*) AS n FROM orders WHERE customer_id = c.id) o;
SELECT id, y FROM orders, LATERAL (SELECT quantity * 2 AS x) a, LATERAL (SELECT x + id AS y) b;
SELECT c.id, s.id, n FROM customers c, staff s JOIN LATERAL (SELECT c.id + s.id AS n) x ON n > 11;
SELECT sku, k, v FROM products, LATERAL (VALUES ('price', price), ('weight', weight)) AS m (k, v);
SELECT * FROM generate_series(1, 3);
SELECT g, g.g FROM generate_series(10, 1, -4) g;
SELECT * FROM unnest(ARRAY['a', 'b']) WITH ORDINALITY;
SELECT * FROM unnest(ARRAY[1, 2, 3], ARRAY['a']) AS u (n);
SELECT sku, tag, n FROM products, unnest(tags) WITH ORDINALITY AS t (tag, n);
SELECT sku, tag FROM products LEFT JOIN unnest(tags) tag ON true;
SELECT sku, tag FROM products LEFT JOIN unnest(tags) tag ON tag <> 'blue';
SELECT sku, tag FROM products JOIN unnest(tags) tag ON tag <> 'blue';
SELECT day::date, count(id) FROM generate_series('2024-01-01'::timestamptz, '2024-01-05', '1 day') day
  LEFT JOIN orders ON date_trunc('day', placed) = day GROUP BY day ORDER BY day;
SELECT * FROM customers RIGHT JOIN generate_series(5, 8) id USING (id);
SELECT * FROM upper('x') WITH ORDINALITY;
SELECT id, u FROM customers, upper(name) u;
SELECT e, e.value FROM jsonb_array_elements('[1, "a"]') e;
SELECT * FROM jsonb_each_text('{"a": 1, "b": null}');
SELECT sku, unnest(tags) FROM products;
SELECT upper(unnest(tags)), generate_series(1, 2) FROM products;
SELECT generate_series(1, generate_series(1, 3)), generate_series(7, 8);
SELECT unnest(tags) AS tag, count(*) FROM products GROUP BY tag ORDER BY 2 DESC, 1;
SELECT team, generate_series(1, count(*)) FROM staff GROUP BY team;
SELECT DISTINCT unnest(tags) FROM products ORDER BY 1 LIMIT 3;
SELECT (information_schema._pg_expandarray(tags)).n, (information_schema._pg_expandarray(tags)).x FROM products;
SELECT (t.keys).x FROM (SELECT information_schema._pg_expandarray(tags) AS keys FROM products) t WHERE (t.keys).n = 2;

-- Aggregates
SELECT count(*), count(quantity), count(DISTINCT sku), sum(quantity), sum(id), avg(quantity), min(placed), max(status) FROM orders;
SELECT count(*), sum(amount), max(amount), array_agg(amount) FROM refunds;
SELECT order_id, count(*) FROM refunds GROUP BY 1;
SELECT count(*);
SELECT country, count(*) FROM customers GROUP BY country;
SELECT count(*) FROM customers GROUP BY country, vip, country;
SELECT date_trunc('month', placed) AS month, sum(quantity) FROM orders GROUP BY month ORDER BY month;
SELECT quantity / 2 + 1, count(*) FROM orders o GROUP BY o.quantity / 2;
SELECT quantity % 2 AS quantity, count(*) FROM orders GROUP BY quantity;
SELECT CASE WHEN price < 5 THEN 'low' ELSE 'high' END AS band, avg(weight) FROM products GROUP BY 1;
SELECT 'all' AS label, 1, count(*) + 1 FROM orders GROUP BY 1, 2;
SELECT sku FROM orders GROUP BY sku HAVING sum(quantity) > 3 AND sku <> 'ink';
SELECT 1 FROM orders HAVING count(*) > 100;
SELECT 1 FROM refunds HAVING true;
SELECT sku FROM orders GROUP BY sku ORDER BY sum(quantity) DESC, sku;
SELECT status, count(*) FROM orders GROUP BY (status, sku);
SELECT c.*, count(o.id) FROM customers c LEFT JOIN orders o ON customer_id = c.id GROUP BY c.id ORDER BY name;
SELECT count(*) FILTER (WHERE status = 'paid'), round(100.0 * count(status) / count(*), 1) FROM orders;
SELECT team, string_agg(name, ', ' ORDER BY salary DESC, id), array_agg(DISTINCT boss), bool_and(salary > 450) FROM staff GROUP BY team;
SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY ms), mode() WITHIN GROUP (ORDER BY page) FROM clicks;
SELECT avg(n) FROM (SELECT count(*) AS n FROM orders GROUP BY customer_id) t;
SELECT floor(extract(epoch FROM seen) / 600) * 600 AS "time", avg(ms) FROM clicks GROUP BY 1 ORDER BY 1;
SELECT status, sku, sum(quantity), grouping(status, sku) FROM orders GROUP BY ROLLUP (status, sku);
SELECT country, vip, count(country) FROM customers GROUP BY CUBE (1, 2) HAVING count(*) > 1;
SELECT coalesce(upper(team), 'all'), boss, count(*) FROM staff GROUP BY GROUPING SETS ((upper(team), boss), boss, ());
SELECT team, boss, rank() OVER (ORDER BY count(*)) FROM staff GROUP BY team, ROLLUP (boss) ORDER BY team, grouping(boss), boss;
SELECT order_id, count(*) FROM refunds GROUP BY ROLLUP (order_id);
SELECT count(*) FROM refunds GROUP BY ();

-- Subqueries
SELECT (SELECT max(price) FROM products), (SELECT 1), EXISTS (SELECT FROM refunds), ARRAY(SELECT id FROM staff ORDER BY name DESC);
SELECT sku FROM products WHERE price > (SELECT avg(price) FROM products);
SELECT name, (SELECT count(*) FROM orders WHERE customer_id = c.id) FROM customers c;
SELECT id, (SELECT name FROM customers WHERE id = customer_id) FROM orders;
SELECT name FROM staff s WHERE salary = (SELECT max(salary) FROM staff WHERE team = s.team);
SELECT name FROM customers c WHERE EXISTS (SELECT * FROM orders WHERE customer_id = c.id AND status = 'open');
SELECT name FROM customers c WHERE vip OR NOT EXISTS (SELECT 1 FROM orders WHERE customer_id = c.id);
SELECT name FROM customers WHERE id IN (SELECT customer_id FROM orders);
SELECT name FROM customers WHERE id NOT IN (SELECT customer_id FROM orders);
SELECT name FROM customers WHERE id NOT IN (SELECT customer_id FROM orders WHERE customer_id IS NOT NULL);
SELECT id, customer_id IN (SELECT id FROM customers), customer_id NOT IN (SELECT order_id FROM refunds) FROM orders;
SELECT id FROM orders WHERE id IN (SELECT id * 2 FROM staff) AND '1' IN (SELECT id FROM staff);
SELECT id FROM orders WHERE (customer_id, placed) IN (SELECT customer_id, min(placed) FROM orders GROUP BY 1);
SELECT id, (customer_id, status) NOT IN (SELECT customer_id, status FROM orders WHERE id > 14) FROM orders;
SELECT name, salary > ALL (SELECT salary FROM staff WHERE boss = s.id), salary < ANY (SELECT ms FROM clicks) FROM staff s;
SELECT name FROM customers c WHERE NOT EXISTS (SELECT FROM products p WHERE category = 'office'
  AND NOT EXISTS (SELECT FROM orders o WHERE o.sku = p.sku AND customer_id = c.id));
SELECT (SELECT (SELECT (SELECT c.id + s.id)) FROM staff s WHERE s.id = c.id + 1) FROM customers c;
SELECT (SELECT sum(n) FROM (SELECT c.id AS n UNION ALL SELECT quantity FROM orders WHERE customer_id = c.id) u) FROM customers c;
SELECT (SELECT sum(n) FROM staff s, LATERAL (SELECT s.id * c.id AS n) l WHERE s.id > c.id) FROM customers c;
SELECT sku, (SELECT price FROM products WHERE sku = o.sku) * sum(quantity) FROM orders o GROUP BY sku;
SELECT team FROM staff s GROUP BY team HAVING EXISTS (SELECT FROM clicks WHERE ms > sum(s.salary));
SELECT (SELECT max(s.salary)) FROM staff s;
SELECT sum((SELECT price FROM products WHERE sku = o.sku)) FROM orders o;
SELECT (SELECT category FROM products WHERE sku = o.sku), count(*) FROM orders o GROUP BY 1;
SELECT (SELECT vip FROM customers WHERE id = customer_id), count(*) FROM orders GROUP BY (SELECT vip FROM customers WHERE id = customer_id);
SELECT name FROM customers c ORDER BY (SELECT max(placed) FROM orders WHERE customer_id = c.id), id;
SELECT id, ARRAY(SELECT id FROM staff ORDER BY id LIMIT c.id) FROM customers c;
SELECT id, (SELECT count(*) + c.id FROM staff GROUP BY c.id) FROM customers c;
SELECT sku, (SELECT string_agg(t, '+' ORDER BY t) FROM unnest(tags) t) FROM products;
SELECT CASE WHEN id = 2 THEN (SELECT sku FROM orders WHERE customer_id = c.id) END FROM customers c;

-- Window functions
SELECT id, row_number() OVER (ORDER BY salary, id), rank() OVER (ORDER BY salary), dense_rank() OVER (ORDER BY salary DESC) FROM staff;
SELECT id, percent_rank() OVER w, cume_dist() OVER w, ntile(3) OVER (ORDER BY id) FROM staff WINDOW w AS (PARTITION BY team ORDER BY salary);
SELECT id, lag(quantity) OVER w, lead(quantity, 2, 0.5) OVER w, lag(sku, 1, 'none') OVER w FROM orders WINDOW w AS (ORDER BY id);
SELECT id, first_value(name) OVER w, last_value(name) OVER w, nth_value(name, 2) OVER w FROM staff WINDOW w AS (PARTITION BY team ORDER BY id);
SELECT id, sum(salary) OVER (ORDER BY salary), count(*) OVER (), salary - avg(salary) OVER (PARTITION BY team) FROM staff;
SELECT id, avg(quantity) OVER (ORDER BY id ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING) FROM orders;
SELECT id, count(*) OVER (ORDER BY salary DESC RANGE BETWEEN 100 PRECEDING AND 50 FOLLOWING) FROM staff;
SELECT id, sum(quantity) OVER (ORDER BY placed RANGE '1 day' PRECEDING) FROM orders;
SELECT id, count(*) OVER (ORDER BY joined RANGE INTERVAL '1 month' PRECEDING) FROM customers;
SELECT id, count(*) FILTER (WHERE boss > 1) OVER (ORDER BY team GROUPS 1 PRECEDING) FROM staff;
SELECT sku, sum(quantity) * 100 / sum(sum(quantity)) OVER (), rank() OVER (ORDER BY count(*) DESC, upper(sku)) FROM orders GROUP BY sku;
SELECT * FROM (SELECT team, name, row_number() OVER (PARTITION BY team ORDER BY salary DESC, id) AS n FROM staff) t WHERE n <= 2;
SELECT name FROM (SELECT name, salary, rank() OVER (PARTITION BY id % 2 ORDER BY salary) AS n FROM staff) t WHERE n = 2 AND salary > 450;
SELECT name FROM staff ORDER BY count(*) OVER (PARTITION BY team), id;
SELECT customer_id, visit, count(*) FROM (SELECT customer_id, sum(gap) OVER (PARTITION BY customer_id ORDER BY seen) AS visit
  FROM (SELECT *, CASE WHEN seen - lag(seen) OVER (PARTITION BY customer_id ORDER BY seen) < '30 minutes' THEN 0 ELSE 1 END AS gap
  FROM clicks) a) b GROUP BY 1, 2;

-- Set operations and VALUES
SELECT customer_id FROM orders UNION SELECT customer_id FROM clicks;
SELECT id, 'order' AS kind FROM orders UNION ALL SELECT id, 'customer' FROM customers ORDER BY kind, 1 DESC LIMIT 8;
SELECT customer_id FROM orders INTERSECT SELECT customer_id FROM clicks;
SELECT customer_id FROM orders INTERSECT ALL SELECT customer_id FROM clicks;
SELECT customer_id FROM orders EXCEPT SELECT id FROM customers;
SELECT customer_id FROM clicks EXCEPT ALL SELECT id FROM customers ORDER BY 1;
SELECT 1 UNION SELECT 2 INTERSECT SELECT 3 UNION ALL SELECT 1 EXCEPT ALL SELECT 4;
SELECT NULL, 1, '2024-05-01' UNION ALL SELECT id, 2.5, joined FROM customers;
SELECT NULL UNION SELECT NULL;
SELECT price FROM products UNION SELECT weight FROM products;
SELECT sku, count(*) FROM orders GROUP BY sku UNION ALL SELECT NULL, count(*) FROM orders;
(SELECT name FROM staff ORDER BY salary LIMIT 1) UNION ALL (SELECT name FROM staff ORDER BY id DESC LIMIT 1);
SELECT page FROM clicks UNION ALL SELECT page FROM clicks WHERE ms > 100;
VALUES (1, 'a'), (2.25, NULL), (1.5, 'c') ORDER BY column1 DESC;
SELECT name, label FROM customers JOIN (VALUES ('DE', 'Germany'), ('FR', 'France')) AS v (country, label) USING (country);
SELECT id FROM staff WHERE id IN (VALUES (1), ((SELECT max(id) FROM customers)));

-- WITH and views
WITH paid AS (SELECT * FROM orders WHERE status = 'paid') SELECT count(*) FROM paid;
WITH t (who, n) AS (SELECT customer_id, count(*) FROM orders GROUP BY 1), m AS (SELECT max(n) AS n FROM t) SELECT who FROM t JOIN m USING (n);
WITH orders AS (SELECT id + 1 AS id FROM orders) SELECT a.id FROM orders a JOIN public.orders b ON a.id = b.id;
WITH a AS (SELECT 1 AS x), b AS (SELECT x FROM a) SELECT * FROM (WITH a AS (SELECT 2 AS x) SELECT * FROM a, b) t;
WITH unused AS (SELECT 1 / (id - 1) FROM staff) SELECT 1;
SELECT (WITH mine AS (SELECT * FROM orders WHERE customer_id = c.id) SELECT (SELECT count(*) FROM mine) FROM staff c LIMIT 1) FROM customers c;
WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 10) SELECT sum(i) FROM n;
WITH RECURSIVE n (i) AS (SELECT 0 UNION SELECT (i + 3) % 5 FROM n) SELECT a.i, b.i FROM n a JOIN n b ON a.i = b.i + 1;
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n LIMIT 4;
WITH RECURSIVE growth (x) AS (SELECT 1.0 UNION ALL SELECT x * 2.5 FROM growth WHERE x < 100) SELECT * FROM growth;
WITH RECURSIVE tree AS (SELECT id, name AS path, 0 AS depth FROM staff WHERE boss IS NULL
  UNION ALL SELECT s.id, path || '/' || name, depth + 1 FROM staff s JOIN tree t ON boss = t.id) SELECT * FROM tree ORDER BY path;
SELECT name, (WITH RECURSIVE up AS (SELECT s.boss UNION ALL SELECT b.boss FROM staff b, up WHERE b.id = up.boss) SELECT count(boss) FROM up)
  FROM staff s;
WITH RECURSIVE a AS (SELECT * FROM b), b AS (SELECT 1 AS x UNION SELECT 2.5) SELECT * FROM a;
SELECT * FROM sales;
SELECT * FROM labels;
SELECT name, s.* FROM customers LEFT JOIN spending s ON customer = id;
WITH orders AS (SELECT 1) SELECT category, sum(total) FROM sales GROUP BY 1;

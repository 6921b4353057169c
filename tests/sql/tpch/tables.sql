CREATE TABLE region (r_regionkey int PRIMARY KEY, r_name char(25), r_comment varchar(152));
CREATE TABLE nation (n_nationkey int PRIMARY KEY, n_name char(25), n_regionkey int, n_comment varchar(152));
CREATE TABLE part (p_partkey int PRIMARY KEY, p_name varchar(55), p_mfgr char(25), p_brand char(10), p_type varchar(25), p_size int,
  p_container char(10), p_retailprice decimal(15, 2), p_comment varchar(23));
CREATE TABLE supplier (s_suppkey int PRIMARY KEY, s_name char(25), s_address varchar(40), s_nationkey int, s_phone char(15),
  s_acctbal decimal(15, 2), s_comment varchar(101));
CREATE TABLE partsupp (ps_partkey int, ps_suppkey int, ps_availqty int, ps_supplycost decimal(15, 2), ps_comment varchar(199),
  PRIMARY KEY (ps_partkey, ps_suppkey));
CREATE TABLE customer (c_custkey int PRIMARY KEY, c_name varchar(25), c_address varchar(40), c_nationkey int, c_phone char(15),
  c_acctbal decimal(15, 2), c_mktsegment char(10), c_comment varchar(117));
CREATE TABLE orders (o_orderkey int PRIMARY KEY, o_custkey int, o_orderstatus char(1), o_totalprice decimal(15, 2), o_orderdate date,
  o_orderpriority char(15), o_clerk char(15), o_shippriority int, o_comment varchar(79));
CREATE TABLE lineitem (l_orderkey int, l_partkey int, l_suppkey int, l_linenumber int, l_quantity decimal(15, 2),
  l_extendedprice decimal(15, 2), l_discount decimal(15, 2), l_tax decimal(15, 2), l_returnflag char(1), l_linestatus char(1),
  l_shipdate date, l_commitdate date, l_receiptdate date, l_shipinstruct char(25), l_shipmode char(10), l_comment varchar(44),
  PRIMARY KEY (l_orderkey, l_linenumber));
CREATE INDEX ON lineitem (l_partkey);

CREATE FUNCTION up_to(n int) RETURNS int LANGUAGE sql AS 'SELECT 1 + floor(random() * n)::int';
CREATE FUNCTION one_of(VARIADIC words text[]) RETURNS text LANGUAGE sql AS 'SELECT words[up_to(cardinality(words))]';
CREATE FUNCTION phone() RETURNS text LANGUAGE sql AS $$ SELECT concat_ws('-', 9 + up_to(25), 99 + up_to(900), 999 + up_to(9000)) $$;
-- Each part has four suppliers.
CREATE FUNCTION supplier_of(part int, n int) RETURNS int LANGUAGE sql AS 'SELECT 1 + (part + n * 7) % :suppliers';

-- A third of the customers never order.
CREATE PROCEDURE add_orders(first int, count int) LANGUAGE sql AS $$
  INSERT INTO orders SELECT n, 3 * up_to(:customers / 3) - up_to(2), one_of('F', 'O', 'P'), up_to(50000000) / 100.0,
    date '1992-01-01' + up_to(2400), one_of('1-URGENT', '2-HIGH', '3-MEDIUM', '4-NOT SPECIFIED', '5-LOW'), 'Clerk#' || up_to(100), 0,
    one_of('as usual', 'a gift', 'no requests', 'has special packing requests') FROM generate_series(first, first + count - 1) n;
  INSERT INTO lineitem SELECT o_orderkey, part, supplier_of(part, up_to(4)), line, up_to(50), up_to(10000000) / 100.0,
    (up_to(11) - 1) / 100.0, (up_to(9) - 1) / 100.0, one_of('R', 'A', 'N'), one_of('O', 'F'), shipped, o_orderdate + 30 + up_to(60),
    shipped + up_to(30), one_of('DELIVER IN PERSON', 'NONE'), one_of('AIR', 'AIR REG', 'MAIL', 'SHIP', 'RAIL'), 'item'
  FROM (SELECT o_orderkey, o_orderdate, line, up_to(:parts) AS part, o_orderdate + up_to(121) AS shipped
    FROM orders, generate_series(1, 1 + o_orderkey % 7) line WHERE o_orderkey >= first) lines
$$;

INSERT INTO region VALUES (1, 'AMERICA', ''), (2, 'ASIA', ''), (3, 'EUROPE', ''), (4, 'MIDDLE EAST', '');
INSERT INTO nation VALUES (1, 'BRAZIL', 1, ''), (2, 'CANADA', 1, ''), (3, 'INDIA', 2, ''), (4, 'JAPAN', 2, ''), (5, 'FRANCE', 3, ''),
  (6, 'GERMANY', 3, ''), (7, 'SAUDI ARABIA', 4, '');
INSERT INTO part SELECT n, one_of('forest ', 'pale ', 'dark ') || one_of('green', 'blue', 'red', 'ivory'), 'Manufacturer#' || up_to(5),
  'Brand#' || one_of('12', '23', '34', '45'), one_of('ECONOMY ANODIZED ', 'PROMO PLATED ', 'MEDIUM POLISHED ') || one_of('STEEL', 'BRASS'),
  one_of('3', '5', '9', '15', '23', '49')::int, one_of('SM CASE', 'MED BOX', 'LG PACK', 'JUMBO JAR'), up_to(200000) / 100.0, 'part'
  FROM generate_series(1, :parts) n;
INSERT INTO supplier SELECT n, 'Supplier#' || n, md5(n::text), 1 + n % 7, phone(), up_to(1100000) / 100.0 - 1000,
  one_of('reliable', 'new', 'slow', 'Customer has Complaints') FROM generate_series(1, :suppliers) n;
INSERT INTO partsupp SELECT p_partkey, supplier_of(p_partkey, n), up_to(100), up_to(100000) / 100.0, 'stock'
  FROM part, generate_series(1, 4) n;
INSERT INTO customer SELECT n, 'Customer#' || n, md5(n::text), up_to(7), phone(), up_to(1100000) / 100.0 - 1000,
  one_of('AUTOMOBILE', 'BUILDING', 'FURNITURE', 'HOUSEHOLD', 'MACHINERY'), 'customer' FROM generate_series(1, :customers) n;
CALL add_orders(1, :orders);
ANALYZE

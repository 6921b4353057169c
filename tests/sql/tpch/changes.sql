DO $$ DECLARE next int := (SELECT max(o_orderkey) + 1 FROM orders); BEGIN CALL add_orders(next, :orders / 20); END $$;
WITH gone AS (DELETE FROM orders WHERE random() < 0.05 RETURNING o_orderkey) DELETE FROM lineitem USING gone WHERE l_orderkey = o_orderkey;
UPDATE lineitem SET l_quantity = up_to(50), l_extendedprice = l_extendedprice + 1, l_shipdate = l_shipdate - up_to(20)
  WHERE random() < 0.05;
UPDATE lineitem SET l_linenumber = -l_linenumber WHERE random() < 0.01;
UPDATE orders SET o_orderdate = o_orderdate - up_to(60), o_orderstatus = one_of('F', 'O') WHERE random() < 0.05;
UPDATE customer SET c_nationkey = up_to(7), c_acctbal = up_to(1000000) / 100.0 WHERE random() < 0.1;
UPDATE supplier SET s_nationkey = up_to(7), s_comment = one_of('reliable', 'Customer has Complaints') WHERE random() < 0.1;
UPDATE part SET p_brand = 'Brand#' || one_of('12', '23', '34'), p_size = one_of('3', '15')::int WHERE random() < 0.1;
UPDATE partsupp SET ps_availqty = up_to(100), ps_supplycost = up_to(100000) / 100.0 WHERE random() < 0.1

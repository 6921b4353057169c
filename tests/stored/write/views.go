package main

import (
	"context"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
)

// viewStatements keep their topics for ever, and their windows for a century.
const viewStatements = `SET dialect = 'postgres';
CREATE TABLE shops (id int PRIMARY KEY, city text) WITH (PARTITIONS = 2);
CREATE TABLE stock (id int PRIMARY KEY, shop int, price numeric) WITH (PARTITIONS = 2);
CREATE TABLE visits (shop int, at timestamptz, WATERMARK FOR at AS at - INTERVAL '36500 days') WITH (PARTITIONS = 2);
INSERT INTO shops VALUES (1, 'Oslo'), (2, 'Oslo'), (3, 'Lima');
INSERT INTO stock VALUES (1, 1, 1.5), (2, 2, 1.5), (3, 2, 4), (4, 9, 8);
INSERT INTO visits VALUES (1, '2024-01-01 10:00'), (1, '2024-01-01 10:08');
CREATE VIEW located AS SELECT city, price FROM stock LEFT JOIN shops ON shops.id = shop;
CREATE MATERIALIZED VIEW cities AS SELECT city, sum(price), max(price), count(DISTINCT price) FROM located GROUP BY city;
CREATE MATERIALIZED VIEW dearest AS SELECT price FROM stock ORDER BY price DESC LIMIT 2;
CREATE MATERIALIZED VIEW bare AS SELECT id FROM shops WHERE NOT EXISTS (SELECT 1 FROM stock WHERE shop = shops.id);
CREATE MATERIALIZED VIEW running AS SELECT id, sum(price) OVER (ORDER BY id) FROM stock;
CREATE MATERIALIZED VIEW hours AS SELECT shop, count(*) FROM TUMBLE(visits, at, INTERVAL '1 hour') GROUP BY shop, window_start, window_end;
SET dialect = 'ksql';
CREATE TABLE busy AS SELECT shop, count(*) AS n FROM visits GROUP BY shop;
CREATE TABLE stays AS SELECT shop, count(*) AS n FROM visits WINDOW SESSION (5 MINUTES, GRACE PERIOD 36500 DAYS) GROUP BY shop`

// defineViews leaves queries of the relational planner that have read all records.
func defineViews(ctx context.Context, m *cluster.Member) error {
	if _, err := m.SQL().Execute(ctx, statements.Request{Text: viewStatements}); err != nil {
		return err
	}
	return awaitQueries(ctx, m)
}

package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/stored"
)

// The connector reads the first statements' rows in its snapshot, and the effects of the others from the log.
const (
	beforeCapture = `CREATE TABLE customers (id int PRIMARY KEY, region text);
CREATE TABLE orders (id int PRIMARY KEY, customer int, total numeric(10, 2), placed date);
INSERT INTO customers VALUES (1, 'north'), (2, 'south'), (3, 'north'), (4, 'east');
INSERT INTO orders SELECT n, 1 + n % 5, n * 1.25, date '2024-01-01' + n FROM generate_series(1, 12) n`
	duringCapture = `INSERT INTO orders VALUES (13, 2, 99.99, '2024-02-29'), (14, 4, 0.01, '2023-12-31');
UPDATE orders SET total = total + 10, customer = 3 WHERE id = 1;
UPDATE orders SET id = 20 WHERE id = 2;
DELETE FROM orders WHERE id = 3;
UPDATE customers SET region = 'west' WHERE id = 4`
)

var capturedViews = []stored.View{
	{Name: "revenue", Query: `SELECT region, count(*) AS n, sum(total) AS total, max(placed) AS latest
FROM orders o JOIN customers c ON c.id = o.customer GROUP BY region`},
	{Name: "largest", Query: "SELECT id, total FROM orders ORDER BY total DESC, id LIMIT 3"},
}

// capturePostgres leaves a running connector that has captured the empty database of the variables PG*, and views over its tables.
func capturePostgres(ctx context.Context, m *cluster.Member, w *stored.Written) error {
	if os.Getenv("PGPORT") == "" {
		return errors.New("the variables PG* must name a database of its own; see doc.go")
	}
	db, err := pgconn.Connect(ctx, "")
	if err != nil {
		return err
	}
	defer func() { _ = db.Close(ctx) }() // everything is committed
	x := &stored.Captured{Connector: "sales", History: []string{beforeCapture, duringCapture}, Views: capturedViews}
	w.Captured = x
	if _, err := db.Exec(ctx, beforeCapture).ReadAll(); err != nil {
		return err
	}
	// Only references are stored, so the archive has neither a password nor the address of a server.
	if _, err := m.Connect().Create(ctx, caller.Who{}, report.Create{Name: x.Connector, Config: map[string]string{
		"connector.class": "postgres-cdc", "topic.prefix": "sales", "topic.creation.default.partitions": fmt.Sprint(stored.Partitions),
		"database.hostname": "${env:PGHOST}", "database.port": "${env:PGPORT}", "database.dbname": "${env:PGDATABASE}",
		"database.user": "${env:PGUSER}", "database.password": "${env:PGPASSWORD}",
	}}); err != nil {
		return err
	}
	if err := stored.Await(ctx, func() error {
		_, noOrders := m.Client().Topic(ctx, "sales.public.orders")
		_, noCustomers := m.Client().Topic(ctx, "sales.public.customers")
		return errors.Join(noOrders, noCustomers)
	}); err != nil {
		return err
	}
	for _, v := range x.Views {
		text := fmt.Sprintf("SET dialect = 'postgres'; CREATE MATERIALIZED VIEW %s AS %s", v.Name, v.Query)
		if _, err := m.SQL().Execute(ctx, statements.Request{Text: text}); err != nil {
			return err
		}
	}
	if err := awaitViews(ctx, m, db, x); err != nil {
		return err
	}
	if _, err := db.Exec(ctx, duringCapture).ReadAll(); err != nil {
		return err
	}
	return errors.Join(awaitViews(ctx, m, db, x), awaitQueries(ctx, m))
}

// awaitViews records what PostgreSQL returns for the query of each view, and waits until the view has those rows.
func awaitViews(ctx context.Context, m *cluster.Member, db *pgconn.PgConn, x *stored.Captured) error {
	for i := range x.Views {
		v := &x.Views[i]
		results, err := db.Exec(ctx, v.Query).ReadAll()
		if err != nil {
			return err
		}
		v.Rows = nil
		for _, values := range results[0].Rows {
			var texts []string
			for _, value := range values {
				texts = append(texts, string(value))
			}
			v.Rows = append(v.Rows, texts)
		}
		if err := stored.Await(ctx, func() error { return v.Compare(ctx, m) }); err != nil {
			return err
		}
	}
	return nil
}

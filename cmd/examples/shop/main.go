package main

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/connectors/postgres"
	"github.com/millstream-io/millstream/cluster/connectors/sql"
	"github.com/millstream-io/millstream/cluster/connectors/sql/postgresql"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cmd/examples/stage"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

//go:embed revenue.sql
var revenue string

const (
	tables = `CREATE SCHEMA shop_example; SET search_path = shop_example;
		CREATE TABLE customers (id bigint PRIMARY KEY, country text NOT NULL);
		CREATE TABLE orders (id bigint PRIMARY KEY, customer bigint NOT NULL REFERENCES customers, total numeric(10, 2), placed timestamp)`
	// sale adds ten customers, and a hundred orders of all customers so far.
	sale = `INSERT INTO customers SELECT n, (ARRAY['Chile', 'Ghana', 'Japan'])[n %% 3 + 1] FROM generate_series(%d * 10, %[1]d * 10 + 9) n;
		INSERT INTO orders SELECT n, n %% (%[1]d * 10 + 10), n %% 997 / 20.0, timestamp '2026-01-01' + n * interval '1 minute'
			FROM generate_series(%[1]d * 100, %[1]d * 100 + 99) n`
	own = `SELECT country, count(*), sum(total), max(placed) FROM orders JOIN customers c ON c.id = customer GROUP BY 1 ORDER BY 1`
	// copied fails until the sink has created the table.
	copied = `SELECT country, orders, total, latest FROM revenue ORDER BY 1`
)

func main() {
	stage.Main("shop", func(ctx context.Context, out io.Writer) error { return run(ctx, out, os.Args[1:]) })
}

func run(ctx context.Context, out io.Writer, urls []string) (err error) {
	if len(urls) < 1 || len(urls) > 2 {
		return errors.New("it takes postgres://USER:PASSWORD@HOST/DATABASE, of a server with wal_level=logical")
	}
	db, err := pgconn.Connect(ctx, urls[0])
	if err != nil {
		return err
	}
	afterwards := context.WithoutCancel(ctx)
	defer func() { err = errors.Join(err, db.Close(afterwards)) }()
	if err := db.Exec(ctx, tables+";"+fmt.Sprintf(sale, 0)).Close(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Exec(afterwards, "DROP SCHEMA shop_example CASCADE").Close()) }()
	plugins := []connect.Plugin{postgres.Source(), sql.Sink(postgresql.Dialect())}
	m, err := cluster.Start(ctx, cluster.Config{DefaultPartitions: 3, SQL: &statements.Config{}, Connect: &worker.Config{Plugins: plugins}})
	if err != nil {
		return err
	}
	defer func() {
		// This also drops the replication slot and the publication.
		if _, failed := m.Connect().Delete(afterwards, caller.Who{}, "shop-in", false); !errors.Is(failed, fault.ResourceNotFound) {
			err = errors.Join(err, failed)
		}
		err = errors.Join(err, m.Close())
	}()
	if err := start(ctx, m, urls[0], urls[len(urls)-1]); err != nil {
		return err
	}
	for round := 1; round <= 20; round++ {
		if err := db.Exec(ctx, fmt.Sprintf(sale, round)).Close(); err != nil {
			return err
		}
		if round%10 == 0 {
			if err := show(ctx, out, m, db); err != nil {
				return err
			}
		}
	}
	return nil
}

// start creates the pipeline.
func start(ctx context.Context, m *cluster.Member, from, to string) error {
	server, err := pgconn.ParseConfig(from)
	if err != nil {
		return err
	}
	if _, err := m.SQL().Execute(ctx, statements.Request{Text: revenue}); err != nil {
		return err
	}
	for name, config := range map[string]connect.Config{
		"shop-in": {
			"connector.class": "postgres-cdc", "database.hostname": server.Host, "database.port": strconv.Itoa(int(server.Port)),
			"database.user": server.User, "database.password": server.Password, "database.dbname": server.Database,
			"topic.prefix": "shop", "table.include.list": "shop_example.customers,shop_example.orders", "unwrap": "true",
		},
		"shop-out": {
			"connector.class": "sql-sink", "connection.url": to, "topics": "revenue",
			"table.name.format": "shop_example.revenue", "offsets.table": "shop_example.offsets",
		},
	} {
		if _, _, err := m.Connect().Put(ctx, caller.Who{}, name, config); err != nil {
			return err
		}
	}
	return nil
}

// show prints the table once it equals PostgreSQL's own result.
func show(ctx context.Context, out io.Writer, m *cluster.Member, db *pgconn.PgConn) error {
	want, err := rows(ctx, db, own)
	for err == nil {
		if got, _ := rows(ctx, db, copied); got == want {
			_, err = fmt.Fprintln(out, got)
			break
		}
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-time.After(100 * time.Millisecond):
			err = taskError(ctx, m)
		}
	}
	return err
}

func rows(ctx context.Context, db *pgconn.PgConn, query string) (text string, err error) {
	result := db.ExecParams(context.WithoutCancel(ctx), query, nil, nil, nil, nil).Read() // the connection is needed to clean up
	for _, row := range result.Rows {
		text += fmt.Sprintf("%s: %s orders for %s, the latest at %s\n", row[0], row[1], row[2], row[3])
	}
	return text, result.Err
}

// taskError returns the error of a task that has failed, permanently or temporarily. A server would let the task retry.
func taskError(ctx context.Context, m *cluster.Member) error {
	all, err := m.Connect().List(ctx, caller.Who{}, false, true)
	for _, connector := range all {
		for _, task := range connector.Status.Tasks {
			if task.State == report.Failed || task.Retries > 3 {
				return fmt.Errorf("connector %s: %s", connector.Name, cmp.Or(task.Trace, task.LastError))
			}
		}
	}
	return err
}

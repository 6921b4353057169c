package main

import (
	"cmp"
	"context"
	standard "database/sql"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/connectors/postgres"
	"github.com/millstream-io/millstream/cluster/connectors/sql"
	"github.com/millstream-io/millstream/cluster/connectors/sql/sqlite"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cmd/examples/stage"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

func main() {
	stage.Main("tablecopy", func(ctx context.Context, out io.Writer) error { return run(ctx, out, os.Args[1:]) })
}

func run(ctx context.Context, out io.Writer, args []string) (err error) {
	dir, err := os.MkdirTemp("", "tablecopy")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	plugins := []connect.Plugin{postgres.Source(), sql.Source(sqlite.Dialect()), sql.Sink(sqlite.Dialect())}
	m, err := cluster.Start(ctx, cluster.Config{Connect: &worker.Config{Plugins: plugins, Files: dir}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	copied, err := open(dir, "copy.db")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, copied.Close()) }()
	c := copier{m.Connect(), dir, copied, out}
	if len(args) > 0 {
		return c.fromPostgres(ctx, args)
	}
	return c.fromSQLite(ctx)
}

func open(dir, name string) (*standard.DB, error) {
	return standard.Open("sqlite", filepath.Join(dir, name)+"?_pragma=busy_timeout(10000)")
}

type copier struct {
	connectors worker.API
	dir        string
	copied     *standard.DB
	out        io.Writer
}

// start creates the two connectors.
func (c copier) start(ctx context.Context, source connect.Config, topic string) error {
	sink := connect.Config{"name": "out", "connector.class": "sql-sink", "connection.url": "sqlite:copy.db", "topics": topic,
		"table.name.format": "copied"}
	for _, config := range []connect.Config{source, sink} {
		if _, _, err := c.connectors.Put(ctx, caller.Who{}, config["name"], config); err != nil {
			return err
		}
	}
	return nil
}

func (c copier) fromSQLite(ctx context.Context) (err error) {
	shop, err := open(c.dir, "shop.db")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, shop.Close()) }()
	if _, err := shop.ExecContext(ctx, `CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT);
		INSERT INTO orders VALUES (1, 'flour'), (2, 'yeast')`); err != nil {
		return err
	}
	source := connect.Config{"name": "in", "connector.class": "sql-source", "connection.url": "sqlite:shop.db", "table.whitelist": "orders",
		"poll.interval.ms": "100"}
	if err := c.start(ctx, source, "orders"); err != nil {
		return err
	}
	if err := c.await(ctx, "SELECT group_concat(id || ' ' || item, ', ') FROM copied HAVING count(*) = 2"); err != nil {
		return err
	}
	// The copy gets the new column with the first row that has it.
	if _, err := shop.ExecContext(ctx, `ALTER TABLE orders ADD COLUMN price REAL; INSERT INTO orders VALUES (3, 'salt', 0.5)`); err != nil {
		return err
	}
	return c.await(ctx, "SELECT id || ' ' || item || ' for ' || price FROM copied WHERE id = 3")
}

func (c copier) fromPostgres(ctx context.Context, args []string) (err error) {
	u, err := url.Parse(args[0])
	if err != nil || len(args) != 2 || !strings.Contains(args[1], ".") {
		return errors.New("it takes nothing, or postgres://USER:PASSWORD@HOST/DATABASE SCHEMA.TABLE")
	}
	password, _ := u.User.Password()
	source := connect.Config{
		"name": "tablecopy", "connector.class": "postgres-cdc", "database.hostname": u.Hostname(), "database.port": u.Port(),
		"database.user": u.User.Username(), "database.password": password, "database.dbname": strings.TrimPrefix(u.Path, "/"),
		"table.include.list": regexp.QuoteMeta(args[1]), "topic.prefix": "db",
	}
	if err := c.start(ctx, source, change.Topic("db", args[1])); err != nil {
		return err
	}
	defer func() {
		_, failed := c.connectors.Delete(context.WithoutCancel(ctx), caller.Who{}, source["name"], false)
		err = errors.Join(err, failed)
	}()
	_, _ = fmt.Fprintln(c.out, "the copy is the table copied in", filepath.Join(c.dir, "copy.db"))
	for shown := ""; ctx.Err() == nil; {
		if shown, err = c.next(ctx, "SELECT count(*) FROM copied", shown); err == nil {
			_, _ = fmt.Fprintln(c.out, shown, "rows")
		} else if ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// await prints the result of a query of the copy, once there is one.
func (c copier) await(ctx context.Context, query string) error {
	answer, err := c.next(ctx, query, "")
	if err == nil {
		_, err = fmt.Fprintln(c.out, answer)
	}
	return err
}

// next waits for a result that differs from the last one, or for a connector to report an error.
func (c copier) next(ctx context.Context, query, last string) (answer string, err error) {
	for c.copied.QueryRowContext(ctx, query).Scan(&answer) != nil || answer == last { // an error: the table or its row is still to come
		if err := c.taskError(ctx); err != nil {
			return "", err
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
	return answer, nil
}

// taskError returns the error of a task that has failed, permanently or temporarily. A server would let the task retry.
func (c copier) taskError(ctx context.Context) error {
	all, err := c.connectors.List(ctx, caller.Who{}, false, true)
	for _, connector := range all {
		for _, task := range connector.Status.Tasks {
			if task.State == report.Failed || task.Retries > 3 {
				return fmt.Errorf("connector %s: %s", connector.Name, cmp.Or(task.Trace, task.LastError))
			}
		}
	}
	return err
}

package bank

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/client/ksql"
	"github.com/millstream-io/millstream/proto/backoff"
)

// The table of the accounts, and a view of it that runs through the crashes.
const (
	table      = App + "." + Type
	view       = "accounts"
	createView = "CREATE MATERIALIZED VIEW IF NOT EXISTS " + view + " AS SELECT id, state FROM " + table
)

// strictSQL makes any warning an error.
var strictSQL = map[string]string{"dialect": "postgres", "read.on.warning": "error"}

// withSQL repeats a use of SQL until it succeeds, since tasks may still be moving.
func (d *driver) withSQL(use func(context.Context, *ksql.Client) error) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	var last error
	err := backoff.Retry(ctx, backoff.Policy{Min: 100 * time.Millisecond, Max: time.Second}, func() (bool, error) {
		c := ksql.New(d.http(), ksql.Options{})
		defer c.Close()
		if last = use(ctx, c); last != nil {
			d.t.Log("SQL:", last)
		}
		return last != nil, last
	})
	d.must(errors.Join(err, last))
}

func (d *driver) execute(statement string) {
	d.t.Helper()
	d.withSQL(func(ctx context.Context, c *ksql.Client) error {
		_, err := c.Execute(ctx, statement, strictSQL)
		return err
	})
}

// readRelations adds the rows of the table and the view to the history.
func (d *driver) readRelations() {
	d.execute("FLUSH " + view)
	for _, name := range []string{table, view} {
		d.withSQL(func(ctx context.Context, c *ksql.Client) error {
			d.relations[name] = map[string]Account{}
			_, err := c.Query(ctx, "SELECT id, state::text FROM "+name, strictSQL, accountRows(d.relations[name]))
			return err
		})
	}
}

// accountRows collects the rows of a query.
type accountRows map[string]Account

// Begin implements ksql.Rows.
func (accountRows) Begin(ksql.Header) error { return nil }

// Flush implements ksql.Rows.
func (accountRows) Flush() error { return nil }

// Row implements ksql.Rows.
func (all accountRows) Row(r ksql.Row) error {
	var id, state string
	var a Account
	err := errors.Join(json.Unmarshal(r.Columns[0], &id), json.Unmarshal(r.Columns[1], &state), json.Unmarshal([]byte(state), &a))
	if _, twice := all[id]; twice {
		return fmt.Errorf("account %s has two rows", id)
	}
	all[id] = a
	return err
}

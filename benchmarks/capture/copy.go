package main

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/connectworker"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// copyOf times one method of copying the table into an empty database, and compares the copy with the source.
func (c settings) copyOf(t *standalone.TB, from *servers.Database, start func(to *servers.Database) (stop func() error, err error)) (
	time.Duration, error) {
	to := servers.Postgres(t)
	to.Exec(t, table)
	s, begin := to.Session(t), time.Now()
	stop, err := start(to)
	if err != nil {
		return 0, err
	}
	// With one partition, rows arrive in their order.
	last := fmt.Sprint("SELECT FROM orders WHERE id = ", c.rows)
	for tick := time.Tick(pollEvery); len(s.Rows(t, last)) == 0 && time.Since(begin) < limit; {
		<-tick
	}
	took := time.Since(begin)
	const digest = "SELECT count(*), sum(hashtext(orders::text)) FROM orders"
	if want, got := fmt.Sprint(from.Rows(t, digest)), fmt.Sprint(s.Rows(t, digest)); got != want {
		err = fmt.Errorf("INVALID: the copy is %s, and not %s", got, want)
	}
	err = errors.Join(err, stop())
	s.Rows(t, "DROP TABLE orders")
	return took, err
}

// copies measures the methods that copy from a replication slot into another table, and sql-sink alone from the change topic.
func (c settings) copies(t *standalone.TB, out *measure.Results, n int, node *harness.Process, db *servers.Database) error {
	connectors := func(prefix string, more map[string]map[string]string) func(*servers.Database) (func() error, error) {
		return func(to *servers.Database) (stop func() error, err error) {
			more[prefix+"-out"] = map[string]string{
				"connector.class": sink, "connection.url": to.URL(), "topics": prefix + ".public.orders", "table.name.format": "orders",
			}
			for name, config := range more {
				err = errors.Join(err, c.create(node, name, config))
			}
			return func() (err error) {
				for name := range more {
					_, failed := connectworker.Call(node.HTTP, http.MethodDelete, "/connectors/"+name, nil)
					err = errors.Join(err, failed)
				}
				return err
			}, err
		}
	}
	subscribe := func(to *servers.Database) (func() error, error) {
		_, err := to.Session(t).Try(fmt.Sprintf("CREATE SUBSCRIPTION orders CONNECTION '%s' PUBLICATION orders "+
			"WITH (create_slot = false, slot_name = '%s_native', copy_data = false)", db.URL(), db.Name))
		return func() error { _, err := to.Session(t).Try("DROP SUBSCRIPTION orders"); return err }, err
	}
	for _, way := range []struct {
		subject string
		start   func(*servers.Database) (func() error, error)
	}{
		{sink, connectors("log", map[string]map[string]string{})},
		{both, connectors("copy", map[string]map[string]string{"copy": source(db, "copy", "no_data")})},
		{native, subscribe},
	} {
		took, err := c.copyOf(t, db, way.start)
		if err != nil {
			return fmt.Errorf("%s: %w", way.subject, err)
		}
		out.Add(c.build+way.subject, n, map[string]float64{"rows_per_s": float64(c.rows) / took.Seconds()})
	}
	return nil
}

//go:build node || integration

package cluster

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/task"
)

// stalledWrite is a batch that a task of a frozen node is about to send.
type stalledWrite struct {
	node int
	send func(done func(task.Sent))
}

type stallingPorts struct {
	task.Ports
	node    int
	stalls  *atomic.Bool
	stalled chan stalledWrite
}

func (p stallingPorts) Send(id task.ID, s task.Send, done func(task.Sent)) {
	if id.App != "sql-kept-1" || !p.stalls.Load() {
		p.Ports.Send(id, s, done)
	} else if s.Topic == "kept" {
		p.stalled <- stalledWrite{p.node, func(done func(task.Sent)) { p.Ports.Send(id, s, done) }}
	}
}

// Goal: a view's old query cannot write the topic of its successor, with either guarantee. Method: its task stalls before a write, and
// its node is cut off. The write goes out when the successor runs and the node is back.
func TestSQLFencesStalledQuery(t *testing.T) {
	integration.Only(t)
	const view, filter = "CREATE MATERIALIZED VIEW kept AS SELECT * FROM chosen;", "CREATE OR REPLACE VIEW chosen AS SELECT * FROM items"
	const table = "SET dialect = 'ksql'; CREATE TABLE kept WITH (KAFKA_TOPIC = 'kept') AS SELECT * FROM items;"
	for name, c := range map[string]struct{ guarantee, create, change string }{
		"exactly once":  {"exactly_once", view, filter + " WHERE id = 1"},
		"at least once": {"at_least_once", view, filter + " WHERE id = 1"},
		"dropped":       {"exactly_once", view, "DROP MATERIALIZED VIEW IF EXISTS kept;" + view},
		"ksql":          {"at_least_once", table, "TERMINATE ALL; DROP TABLE IF EXISTS kept DELETE TOPIC;" + table},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
				defer cancel()
				var stalls atomic.Bool
				w, stalled := &sqlTrio{ctx: ctx}, make(chan stalledWrite, 100)
				w.trio = newNodes(t, 3, 1, func(n int, c *Config) {
					c.SQL, c.taskPorts = &statements.Config{}, func(p task.Ports) task.Ports { return stallingPorts{p, n, &stalls, stalled} }
				})
				defer w.close()
				w.until("the vote of all", func() bool { return w.voters() == 3 })
				w.do(1, "SET 'processing.guarantee' = '"+c.guarantee+"'; SET dialect = 'postgres';"+
					"CREATE TABLE items (id int PRIMARY KEY, n int) WITH (PARTITIONS = 1);"+filter+";"+c.create+"FLUSH")
				stalls.Store(true)
				w.do(1, "INSERT INTO items VALUES (1, 1), (2, 2)")
				w.until("a write", func() bool { return len(stalled) > 0 })
				late := <-stalled
				other := late.node%3 + 1
				w.cut(record.MemberID(late.node), true)
				w.soon("the change", func() bool {
					_, err := w.try(other, c.change)
					return err == nil
				})
				w.do(other, "FLUSH")
				w.cut(record.MemberID(late.node), false)
				w.do(late.node, "FLUSH")
				sent := make(chan error, 1)
				late.send(func(s task.Sent) { sent <- s.Err })
				fenced := []fault.Code{fault.ProducerFenced, fault.InvalidProducerEpoch}
				if c.create == table {
					fenced = []fault.Code{fault.UnknownTopicID}
				}
				if err := <-sent; !slices.Contains(fenced, fault.CodeOf(err)) {
					t.Errorf("the late write has ended with %v", err)
				}
			})
		})
	}
}

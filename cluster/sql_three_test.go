//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/storage"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// sqlTrio is three nodes with SQL in fake time.
type sqlTrio struct {
	*trio
	ctx    context.Context
	config statements.Config // of those that start
}

func withSQL(t *testing.T, f func(w *sqlTrio)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
		defer cancel()
		w := &sqlTrio{ctx: ctx}
		w.trio = newNodes(t, 3, 1, func(_ int, c *Config) { own := w.config; c.SQL = &own })
		defer w.close()
		w.until("the vote of all", func() bool { return w.voters() == 3 })
		f(w)
	})
}

func (w *sqlTrio) try(n int, text string) ([]statements.Result, error) {
	return w.member(n).SQL().Execute(w.ctx, statements.Request{Text: text})
}

func (w *sqlTrio) do(n int, text string) statements.Result {
	w.t.Helper()
	results, err := w.try(n, text)
	if err != nil {
		w.t.Fatal(err)
	}
	return results[len(results)-1]
}

// firstColumn is the sum of the first column of a response.
type firstColumn struct{ sum int64 }

func (*firstColumn) Begin(statements.Header) error { return nil }
func (*firstColumn) Flush() error                  { return nil }
func (f *firstColumn) Row(r row.Row, _ bool) error { f.sum += r[0].Int(); return nil }

// soon is until for a condition that is expensive to evaluate.
func (w *sqlTrio) soon(what string, fact func() bool) {
	w.t.Helper()
	poll := backoff.Policy{Min: 20 * time.Millisecond, Max: time.Second}
	for d := poll.Min; !fact(); d = poll.Next(d) {
		if <-time.After(d); w.ctx.Err() != nil {
			w.t.Fatalf("%s did not come", what)
		}
	}
}

// sums waits until a node finds that the totals add up so.
func (w *sqlTrio) sums(n int, want int64) {
	w.t.Helper()
	w.soon(fmt.Sprint("the sum ", want), func() bool {
		var got firstColumn
		_, err := w.member(n).SQL().Query(w.ctx, statements.Request{Text: "SELECT total FROM totals"}, &got)
		return err == nil && got.sum == want
	})
}

const (
	sqlSales  = "CREATE STREAM sales (id VARCHAR KEY, amount BIGINT) WITH (PARTITIONS = 3, KEY_IN_VALUE = false);"
	sqlTotals = "CREATE OR REPLACE TABLE totals AS SELECT id, SUM(amount) AS total FROM sales GROUP BY id;"
	sqlSold   = "INSERT INTO sales VALUES ('a', 1), ('b', 1), ('c', 1), ('d', 1), ('e', 1), ('f', 1);"
)

// Goal: a query runs on all nodes, moves when one stops, is replaced meanwhile, and is cleared away also on the one that was off.
// Method: three nodes in fake time; each statement goes to another one.
func TestSQLMovesWithItsMembers(t *testing.T) {
	integration.Only(t)
	withSQL(t, func(w *sqlTrio) {
		if r := w.do(2, sqlSales+"SET 'auto.offset.reset' = 'latest';"+sqlTotals); len(r.Notes) > 0 {
			w.t.Error(r.Notes)
		}
		w.do(3, sqlSold)
		w.sums(1, 6)
		w.soon("a task on the first node", func() bool {
			r, _ := w.member(1).AppReport("sql-totals-1")
			return len(r.Tasks) > 0 && r.Tasks[0].State == TaskRunning
		})
		w.stop(1)
		w.do(2, sqlSold)
		w.sums(3, 12)

		w.do(3, strings.Replace(sqlTotals, "SUM(amount)", "5 * MAX(amount)", 1))
		w.sums(2, 30)
		w.soon("the end of the former query", func() bool {
			all, _ := w.member(2).metadata.Definitions("sql")
			return len(all) == 4 && len(w.member(2).table.Load().App("sql-totals-1").Tasks) == 0
		})
		w.start(1)
		w.soon("the end of its rows", func() bool {
			apps, err := storage.AppsWithRows(w.member(1).storage.States)
			return err == nil && !strings.Contains(fmt.Sprint(apps), "sql-totals-1")
		})
		w.sums(1, 30)
	})
}

// Goal: pull queries have the whole response while tasks move, by key and by scan. Method: one node asks again and again, while
// another that has a task stops, and starts again and takes one back.
func TestSQLPullsWhileTasksMove(t *testing.T) {
	integration.Only(t)
	withSQL(t, func(w *sqlTrio) {
		w.do(2, sqlSales+sqlTotals+sqlSold)
		w.sums(2, 6)
		hasTask := func() bool {
			r, _ := w.member(1).AppReport("sql-totals-1")
			return len(r.Tasks) > 0 && r.Tasks[0].State == TaskRunning
		}
		w.soon("a task on the first node", hasTask)
		var asking sync.WaitGroup
		ctx, enough := context.WithCancel(w.ctx)
		defer asking.Wait()
		defer enough()
		engine := w.member(2).SQL()
		for _, text := range []string{"SELECT total FROM totals", "SELECT total FROM totals WHERE id IN ('a', 'b', 'c', 'd', 'e', 'f')"} {
			asking.Go(func() {
				for ; ctx.Err() == nil; <-time.After(50 * time.Millisecond) {
					var got firstColumn
					if _, err := engine.Query(w.ctx, statements.Request{Text: text}, &got); err != nil || got.sum != 6 {
						w.t.Errorf("%s: the sum is %d, %v", text, got.sum, err)
						return
					}
				}
			})
		}
		w.stop(1)
		w.sums(3, 6)
		w.start(1)
		w.soon("a task on the first node again", hasTask)
	})
}

// Goal: of a DROP and a query over the same stream, sent to two nodes at once, exactly one is done. Method: rounds in fake time.
func TestSQLAtTwoMembersAtOnce(t *testing.T) {
	withSQL(t, func(w *sqlTrio) {
		for round := range 3 {
			name := fmt.Sprint("s", round)
			w.do(1, "CREATE STREAM "+name+" (n INT) WITH (KAFKA_TOPIC = 'in', PARTITIONS = 1)")
			var dropped, made error
			var both sync.WaitGroup
			both.Go(func() { _, dropped = w.try(1+round, "DROP STREAM "+name) })
			both.Go(func() {
				_, made = w.try(1+(round+1)%3, "CREATE STREAM of_"+name+" WITH (KAFKA_TOPIC = 'out') AS SELECT * FROM "+name)
			})
			if both.Wait(); (dropped == nil) == (made == nil) {
				w.t.Errorf("round %d: %v", round, errors.Join(dropped, made))
			}
		}
	})
}

// Goal: nodes with the same file agree: the first makes what it says, and the others change nothing; those that still wait for a
// topic give way to a later file. Method: a rolling restart, and one more.
func TestSQLHeadlessInThree(t *testing.T) {
	integration.Only(t)
	withSQL(t, func(w *sqlTrio) {
		w.config.Headless = sqlSales + sqlTotals + "CREATE STREAM late (n INT)"
		var first string
		for n := 1; n <= 3; n++ {
			w.stop(n)
			w.start(n)
			w.soon("the query", func() bool { return len(w.do(n, "SHOW QUERIES").Queries) == 1 })
			w.do(n, sqlSold)
			w.sums(n, int64(6*n))
			all, _ := w.member(n).metadata.Definitions("sql")
			if n == 1 {
				first = fmt.Sprint(all)
			} else if fmt.Sprint(all) != first {
				w.t.Errorf("node %d has changed the definitions", n)
			}
		}
		w.config.Headless = sqlSales
		w.stop(3)
		w.start(3)
		w.soon("the end of the query", func() bool { return len(w.do(3, "SHOW QUERIES").Queries) == 0 })
		<-time.After(5 * time.Second) // longer than a node waits before it looks again
		if got := w.do(1, "SHOW QUERIES").Queries; len(got) > 0 {
			w.t.Errorf("the former file is back: %+v", got)
		}
	})
}

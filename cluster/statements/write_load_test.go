//go:build node || integration

package statements_test

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// rowsOfAWave is enough rows of load to open its transaction.
const rowsOfAWave = 25000

func loadedKey(i int) string { return fmt.Sprintf("%0200d", i) }

// load gives a table (text, int) rows with the value 1, and calls before ahead of each.
func (w world) load(table string, rows int, before func(i int)) (statements.Result, error) {
	all := func([]row.Column) iter.Seq2[row.Row, error] {
		return func(yield func(row.Row, error) bool) {
			for i := range rows {
				if before(i); !yield(row.Row{row.FromText(loadedKey(i)), row.FromInt(1)}, nil) {
					return
				}
			}
		}
	}
	return w.m.SQL().Load(w.ctx, statements.Request{Who: w.who, Text: table}, statements.Load{Into: syntax.Name{Text: table}, Rows: all})
}

// Goal: a load that cannot commit writes nothing, and says so with an SQLSTATE. Method: its transaction is aborted, or times out.
func TestUnfinishedLoad(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + "CREATE TABLE t (id text PRIMARY KEY, n int) WITH (PARTITIONS = 3); INSERT INTO t VALUES ('a', 1)")
		abort := func() {
			<-time.After(time.Second) // in fake time, the first wave is written by then
			all, err := w.m.Client().Transactions(w.ctx)
			w.ok(err)
			w.ok(w.m.Client().AbortTransaction(w.ctx, all[slices.IndexFunc(all, client.TransactionDescription.Open)].ID))
		}
		for state, mishap := range map[string]func(){"40001": abort, "25P04": func() { <-time.After(6 * time.Minute) }} {
			_, err := w.load("t", rowsOfAWave+1, func(i int) {
				if i == rowsOfAWave {
					mishap()
				}
			})
			w.has(err, "nothing is written")
			refusal, _ := errors.AsType[*syntax.Error](err)
			w.equal(refusal.Code, state)
			w.gives("SELECT id, n FROM t", `["a",1]`)
		}
	})
}

// Goal: of two statements with the same keys one wins in all batches. Method: an INSERT of a load's first and last keys arrives in
// between those.
func TestOverlappingInserts(t *testing.T) {
	for _, partitions := range []int{1, 3} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) { testOverlappingInserts(t, partitions) })
	}
}

func testOverlappingInserts(t *testing.T, partitions int) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + fmt.Sprintf("CREATE TABLE t (id text PRIMARY KEY, n int) WITH (PARTITIONS = %d)", partitions))
		text, inserted := "INSERT INTO t VALUES ('a', 2)", make(chan error, 1)
		for i := range 6 {
			text += fmt.Sprintf(", ('%s', 2), ('%s', 2)", loadedKey(i), loadedKey(rowsOfAWave+i))
		}
		_, err := w.load("t", rowsOfAWave+6, func(i int) {
			if i == rowsOfAWave {
				go func() {
					_, err := w.try(text)
					inserted <- err
				}()
				<-time.After(time.Second) // in fake time, all others are blocked by then
			}
		})
		w.ok(err)
		w.ok(<-inserted)
		w.gives("SELECT count(*) FROM t WHERE n = 2", "[13]")
	})
}

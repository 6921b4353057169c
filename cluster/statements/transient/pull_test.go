//go:build node || integration

package transient_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
)

// Goal: a pull query is canceled within the select list of its table's query, which goes on. Method: a function cancels the query and
// gives a regular expression quadratic work; another notes if that has a result.
func TestCanceledPull(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var armed, finished atomic.Bool
	w := start(t, cluster.Config{SQL: &statements.Config{Functions: []expr.Function{
		sql.Func("make_text", func(n int64) string {
			if armed.Load() {
				cancel()
				n = 30_000
			}
			return strings.Repeat("a", int(n))
		}),
		sql.Func("note_result", func(s string) string {
			finished.Store(armed.Load())
			return s
		}),
	}}})
	w.execute(`CREATE TABLE marks AS SELECT customer, note_result(REGEXP_REPLACE(make_text(count(*)), 'a*b|a', 'x')) AS mark
		FROM orders GROUP BY customer`)
	pull := func(from *world) *asking {
		a := from.ask("SELECT mark FROM marks WHERE customer = 'a'")
		<-a.over
		return a
	}
	w.order(0, 1, "a", 1)
	clustertest.Await(t, "the first row", func() bool { return len(pull(w).seen()) == 1 })

	canceled := *w
	canceled.ctx = ctx
	armed.Store(true)
	clustertest.Await(t, "a canceled read of the store", func() bool { return errors.Is(pull(&canceled).err, context.Canceled) })
	if finished.Load() {
		t.Error("the regular expression ran to its end")
	}
	armed.Store(false)
	w.order(1, 2, "a", 1)
	clustertest.Await(t, "the changed row", func() bool { return strings.Join(pull(w).seen(), " ") == "xx" })
}

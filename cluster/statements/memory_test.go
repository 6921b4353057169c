//go:build node || integration

package statements_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/fault"
)

// within returns the world of a connection whose statements are charged to a pool of their own.
func (w world) within(poolBytes int64) world {
	w.ctx = querymemory.NewContext(w.ctx, querymemory.Open(budget.NewPool(poolBytes), w.who))
	return w
}

// Goal: a statement whose sample does not fit is refused, and a sample is bounded. Method: 12 MiB of change events, and two pools.
func TestSampleWithoutMemory(t *testing.T) {
	withMaker(t, func(w, maker world) {
		for range 24 {
			w.topic("hidden.public.orders", 1, `{"op":"r","after":{"note":"`+strings.Repeat("x", 512<<10)+`"}}`)
		}
		const declare = "CREATE STREAM events (op VARCHAR) WITH (KAFKA_TOPIC = 'hidden.public.orders')"
		said := maker.within(256<<10).refused("CREATE VIEW orders AS SELECT * FROM own", fault.PolicyViolation, "out of memory")
		w.equal(strings.Contains(said, "hidden"), "false")
		w.within(256<<10).refused("CREATE VIEW v AS SELECT * FROM orders", fault.PolicyViolation, "out of memory")
		w.within(256<<10).refused(declare, fault.PolicyViolation, "out of memory")
		w.within(8 << 20).do(declare)
	})
}

// Goal: a script needs only the memory of its largest INSERT. Method: 4 MB of rows in a pool of 2 MiB.
func TestScriptReleasesRows(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM notes (note VARCHAR) WITH (PARTITIONS = 1)")
		w.within(2 << 20).do(inPostgres + strings.Repeat("INSERT INTO notes VALUES (repeat('x', 200000));", 20))
		w.equal(len(w.records("notes")), "20")
	})
}

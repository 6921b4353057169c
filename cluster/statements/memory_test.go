//go:build node || integration

package statements_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema/languages"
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

// Goal: a listing is complete or fails, and needs the memory of one sample. Method: eight topics whose schema may be that of change events.
func TestListingWithoutMemory(t *testing.T) {
	withMember(t, cluster.Config{SQL: &statements.Config{Formats: schemaformat.All}, Schemas: languages.All()}, func(w world) {
		for i := range 8 {
			w.topic(fmt.Sprint("wide", i), 1) // so that DROP leaves it
			w.do(inPostgres + fmt.Sprintf(`CREATE STREAM wide%d (after VARCHAR) WITH (VALUE_FORMAT = 'AVRO');
				INSERT INTO wide%[1]d VALUES (repeat('x', 800000)); DROP STREAM wide%[1]d`, i))
		}
		small, enough := w.within(256<<10), w.within(4<<20)
		for text, want := range map[string]string{
			"SELECT count(*) FROM pg_class WHERE relname LIKE 'wide%'":                         "[8]",
			"SELECT count(*) FROM information_schema.tables WHERE table_name = 'wide1'":        "[1]",
			"SELECT g FROM generate_series(1, 1) g WHERE to_regclass('wide' || g) IS NOT NULL": "[1]",
		} {
			enough.gives(inPostgres+text, want)
			if a, err := small.ask(inPostgres + text); !errors.Is(err, querymemory.ErrFull) || len(a.rows) > 0 {
				w.t.Errorf("%s: %v, %v", text, a.rows, err)
			}
		}
		_, err := w.m.SQL().Sources(small.ctx, w.who)
		w.equal(errors.Is(err, querymemory.ErrFull), "true")
	})
}

// Goal: planning is charged, and a refusal stores nothing, not with the other planner either. Method: short texts with 3 MB of constants.
func TestPlanningIsCharged(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM notes (note VARCHAR) WITH (PARTITIONS = 1)")
		query := "SELECT note FROM notes WHERE note IN (" + strings.Repeat("LPAD('', 15000, 'x'), ", 200) + "'')"
		small := w.within(2 << 20)
		for _, prefix := range []string{"EXPLAIN ", "CREATE VIEW v AS ", "CREATE MATERIALIZED VIEW m AS ", "CREATE STREAM s AS "} {
			small.refused(prefix+query, fault.PolicyViolation, "computed values")
		}
		w.equal(querymemory.FromContext(small.ctx).Account().Held(), "0")
		w.equal(w.sources(), "[notes]")
		w.within(48 << 20).do("EXPLAIN " + query)
	})
}

//go:build node || integration

package transient_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a table larger than a session's memory is listed in order, counted and filtered; an unreadable record replaces no row and is
// reported until it is replaced. Method: random changes against a map, with partitions added in the middle.
func TestLargeTable(t *testing.T) {
	w := start(t, cluster.Config{SQL: limited(transient.Limits{SessionBytes: 32 << 10})})
	random, names := rand.New(rand.NewPCG(1, 2)), map[string]int{}
	unreadable := map[string]bool{}
	for half := range 2 {
		var sent []*client.Future
		for i := range 1500 {
			id, name := fmt.Sprintf("%03d", random.IntN(1000)), random.IntN(5)
			r := client.Record{Topic: "customers", Key: []byte(id), TimestampMs: minute + int64(1500*half+i)}
			r = r.At(record.PartitionFor(r.Key, 3+half)) // the producer learns of new partitions in the background
			switch delete(unreadable, id); {
			case i%500 == 499:
				r.Value, unreadable[id] = []byte("no JSON"), true
			case name == 0:
				delete(names, id)
			default:
				names[id], r.Value = name, fmt.Appendf(nil, `{"name":"%d"}`, name)
			}
			sent = append(sent, w.Client().ProduceFuture(w.ctx, r))
		}
		for _, f := range sent {
			_, err := f.Wait(w.ctx)
			w.must(err)
		}
		w.must(w.Client().AddPartitions(w.ctx, "customers", 4+half))
	}
	var all, threes []string
	for _, id := range slices.Sorted(maps.Keys(names)) {
		if all = append(all, fmt.Sprint(id, " ", names[id])); names[id] == 3 {
			threes = append(threes, id)
		}
	}
	a, note := w.ask("SELECT * FROM customers").ends(all...), fmt.Sprint(len(unreadable), " records could not be read")
	if !slices.IsSorted(a.seen()) || len(a.ending.Notes) != 2 || !strings.HasPrefix(a.ending.Notes[0], note) ||
		!strings.Contains(a.ending.Notes[1], "have moved") {
		t.Errorf("sorted: %t, notes %q", slices.IsSorted(a.seen()), a.ending.Notes)
	}
	w.ask("SELECT count(name) FROM customers").ends(fmt.Sprint(len(all)))
	w.ask("SELECT id FROM customers WHERE name = '3'").ends(threes...)
	w.ask("SELECT name FROM customers WHERE id IN ('none', '" + threes[0] + "')").ends("3")
}

// Goal: all scans of a query end at the same committed record; time bounds lose no row; lost records are reported. Method: a record
// written between two scans, an aborted one, timestamps out of order, and a table over a topic whose first record is deleted.
func TestScanBounds(t *testing.T) {
	w := start(t, cluster.Config{})
	w.execute("CREATE STREAM s (n INT) WITH (PARTITIONS = 1); CREATE TABLE t (k VARCHAR PRIMARY KEY, n INT) WITH (KAFKA_TOPIC = 's')")
	for _, n := range []int{1, 5, 2, 4} {
		w.write("s", n, fmt.Sprint(n), fmt.Sprintf(`{"n":%d}`, n))
	}
	_ = w.Client().Transact(w.ctx, "aborted", func(tx *client.Tx) error {
		_, err := tx.Produce(w.ctx, client.Record{Topic: "s", Value: []byte(`{"n":99}`)})
		w.must(err)
		return errEnough
	})
	w.ask(fmt.Sprintf("SELECT n FROM s WHERE ROWTIME BETWEEN %d AND %d", minute+2000, minute+4000)).ends("2", "4")
	w.askWith("SELECT sum(n) FROM s UNION ALL SELECT sum(n) FROM s", func() error {
		_, err := w.Client().Produce(w.ctx, client.Record{Topic: "s", Key: []byte("5"), Value: []byte(`{"n":5}`)})
		return err
	}).ends("12", "12")
	_, err := w.Client().DeleteRecords(w.ctx, "s", 0, 1)
	w.must(err)
	if notes := w.ask("SELECT n FROM t").ends("2", "4", "5").ending.Notes; !strings.Contains(fmt.Sprint(notes), "lost its oldest") {
		t.Errorf("notes %q", notes)
	}
}

// Goal: a table ends with the query's other inputs despite compaction, and notices an expired tombstone. Method: the
// real compactor in fake time. The row of a first input replaces the table's row; a stream over its topic shows what is left.
func TestScanOfCompactedTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, cluster.Config{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		w.ctx = ctx
		w.execute(`CREATE TABLE t (k VARCHAR PRIMARY KEY, n INT) WITH (KAFKA_TOPIC = 't', PARTITIONS = 1);
			CREATE STREAM s (n INT) WITH (KAFKA_TOPIC = 't')`)
		w.must(w.Client().AlterConfigs(ctx, client.ConfigChange{Topic: "t", Set: map[string]string{"max.compaction.lag.ms": "1000"}}))
		now := int((time.Now().UnixMilli() - minute) / 1000) // fake time is long before minute
		put := func(n int) { w.write("t", now, "a", fmt.Sprintf(`{"n":%d}`, n)) }
		awaitCompaction := func() {
			for range time.Tick(5 * time.Second) {
				a := w.ask("SELECT n FROM s")
				<-a.over
				if w.must(a.err); len(a.seen()) == 1 {
					return
				}
			}
		}
		askDuring := func(change func()) *asking {
			changed := make(chan struct{})
			defer close(changed)
			a := w.askWith("SELECT amount FROM orders UNION ALL SELECT n FROM t", func() error { <-changed; return nil })
			change()
			return a
		}
		w.write("orders", now, "a", `{"amount":0}`)
		put(1)
		put(2)
		awaitCompaction()
		if notes := askDuring(func() { put(3) }).ends("0", "2").ending.Notes; len(notes) > 0 {
			t.Errorf("compacted before the query: notes %q", notes)
		}
		notes := askDuring(func() { put(4); awaitCompaction() }).ends("0", "3").ending.Notes
		if len(notes) > 0 {
			t.Errorf("compacted during the query: notes %q", notes)
		}
		w.must(w.Client().AlterConfigs(ctx, client.ConfigChange{Topic: "t", Set: map[string]string{"delete.retention.ms": "1000"}}))
		w.write("t", now, "a", "")
		w.write("t", now, "b", `{"n":5}`)
		for range time.Tick(30 * time.Second) {
			a := w.ask("PRINT t FROM BEGINNING LIMIT 1")
			<-a.over
			if w.must(a.err); strings.Contains(a.seen()[0], `{"n":5}`) {
				break
			}
		}
		w.ask("SELECT n FROM t").ends("5")
	})
}

// Goal: a push query warns if a tombstone expires while its client does not read. Method: the client blocks on the first row. A fetch that
// is under way gets the second. delete.retention.ms is low only in the meantime.
func TestSlowPushQueryMissesTombstone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, cluster.Config{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		w.ctx = ctx
		w.execute("CREATE TABLE t (k VARCHAR PRIMARY KEY, n INT) WITH (KAFKA_TOPIC = 't', PARTITIONS = 1)")
		set := func(key, value string) {
			w.must(w.Client().AlterConfigs(ctx, client.ConfigChange{Topic: "t", Set: map[string]string{key: value}}))
		}
		set("max.compaction.lag.ms", "1000")
		const query = "SELECT n FROM t EMIT CHANGES LIMIT 3"
		now, expired := int((time.Now().UnixMilli()-minute)/1000), make(chan struct{})
		slow, quick := w.askWith(query, func() error { <-expired; return nil }), w.ask(query)
		for _, r := range [][2]string{{"a", `{"n":1}`}, {"b", `{"n":2}`}, {"a", ""}, {"c", `{"n":3}`}} {
			w.write("t", now, r[0], r[1])
			synctest.Wait()
		}
		set("delete.retention.ms", "1000")
		for range time.Tick(30 * time.Second) {
			a := w.ask("PRINT t FROM BEGINNING LIMIT 2")
			<-a.over
			if w.must(a.err); strings.Contains(a.seen()[1], `{"n":3}`) {
				break
			}
		}
		set("delete.retention.ms", "86400000")
		close(expired)
		for _, a := range []*asking{slow, quick} {
			if <-a.over; a.err != nil || strings.Contains(fmt.Sprint(a.ending.Notes), "missed deletes") != (a == slow) {
				t.Errorf("slow %t: %q, %v", a == slow, a.ending.Notes, a.err)
			}
		}
	})
}

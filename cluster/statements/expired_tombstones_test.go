//go:build node || integration

package statements_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/record"
)

func (t *writtenTable) writeAt(key string, p record.Partition) {
	t.produce(client.Record{Topic: "t", Key: []byte(key), Value: []byte(`{"n":1}`)}.At(p))
	t.rows[key] = 1
}

// compactTo waits until a number of records is left in the topic.
func (t *writtenTable) compactTo(records int) {
	t.becomes(func() any {
		<-time.After(10 * time.Second) // the clock is fake
		return len(t.records("t"))
	}, fmt.Sprint(records))
}

// returnedWarnings counts the warnings of a push query and of a temporal join, which both read the table's records.
func (t *writtenTable) returnedWarnings() (count int) {
	for _, text := range []string{
		"SET 'auto.offset.reset' = 'earliest'; SELECT k FROM t EMIT CHANGES LIMIT 1",
		"SELECT n FROM s JOIN t FOR SYSTEM_TIME AS OF s.at ON s.k = t.k",
	} {
		ctx, cancel := context.WithTimeout(t.ctx, time.Minute)
		got := &answer{begun: make(chan struct{})}
		end, err := t.m.SQL().Query(ctx, statements.Request{Text: text}, got)
		cancel()
		if t.ok(err); strings.Contains(fmt.Sprint(got.header.Notes, end.Notes), "may have returned") {
			count++
		}
	}
	return count
}

// Goal: all readers are warned of a row that has outlived its tombstone, until the rows are written again. Method: the row follows the
// growth, or the topic has a custom partitioner and grows later or never, or it is no longer compacted.
func TestReturnedRowWarns(t *testing.T) {
	for name, c := range map[string]struct {
		from, row, tombstone record.Partition
		policy               string
	}{
		"old count deletes": {1, 1, 0, "compact"}, "old count writes": {1, 0, 1, "compact"},
		"no growth": {3, 0, 1, "compact"}, "later growth": {3, 0, 1, "compact"}, "other policy": {1, 0, 1, "delete"},
	} {
		t.Run(name, func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				table := newWrittenTable(w, int(c.from))
				w.do("CREATE STREAM s (k VARCHAR, at TIMESTAMP) WITH (PARTITIONS = 1); INSERT INTO s VALUES ('a', now())")
				if c.from < 3 {
					table.grow(3)
				}
				for key := range strings.SplitSeq(tableKeys, "") {
					table.writeAt(key, c.row)
				}
				table.retainTombstones("1000")
				w.produce(client.Record{Topic: "t", Key: []byte("a")}.At(c.tombstone))
				delete(table.rows, "a")
				table.compactTo(len(tableKeys))
				table.retainTombstones("1000000000000")
				w.ok(w.m.Client().AlterConfigs(w.ctx, client.ConfigChange{Topic: "t", Set: map[string]string{"cleanup.policy": c.policy}}))
				if name == "later growth" {
					table.grow(4)
				}
				w.do("CREATE MATERIALIZED VIEW v AS SELECT k, n FROM t")
				if !table.warns("may have returned", readers("v")...) {
					t.Error("the row has not returned")
				}
				w.equal(table.returnedWarnings(), "2")
				table.writeAgain(func([]byte, int) record.Partition { return c.row }, 3)
				table.isRight(readers("v")...)
				w.equal(table.returnedWarnings(), "0")
			})
		})
	}
}

// Goal: a new view is warned if delete.retention.ms was lower for a while. Method: the returned row is younger than the present setting.
func TestBrieflyLoweredRetentionWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		table := newWrittenTable(w, 1)
		table.writeAt("a", 0)
		table.grow(2)
		table.expire("a", 1)
		table.retainTombstones("86400000")
		w.do("CREATE MATERIALIZED VIEW v AS SELECT k, n FROM t")
		table.warns("a deleted row returns", readers("v")...)
	})
}

// Goal: a view warns of a tombstone that was compacted before its creation and expires before it is read, since the row is in another
// partition. Method: the view is paused and set back to the start.
func TestTombstoneExpiresWhileFilling(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		table := newWrittenTable(w, 1)
		table.retainTombstones("1000000000000")
		table.writeAt("a", 0)
		table.grow(2)
		table.writeAt("a", 1)
		w.produce(client.Record{Topic: "t", Key: []byte("a")}.At(1))
		delete(table.rows, "a")
		table.writeAt("b", 1)
		table.compactTo(3)
		<-time.After(time.Minute) // for the leader's mark
		w.do("CREATE MATERIALIZED VIEW v AS SELECT k, n FROM t")
		table.isRight(readers("v")...)
		w.do("PAUSE ALL")
		_, err := w.m.ResetApp(w.ctx, w.do("SHOW QUERIES").Queries[0].App, true)
		w.ok(err)
		table.retainTombstones("1000")
		table.compactTo(2)
		table.retainTombstones("1000000000000")
		w.do("RESUME ALL")
		table.warns("removed tombstones", "SELECT k, n FROM v")
	})
}

// Goal: one key of another partitioner is found among thousands, and a topic without it gives no warning. Method: the key is in the middle
// of its partition, and its tombstone has expired in the right one.
func TestOneScatteredKeyWarns(t *testing.T) {
	for _, shift := range []record.Partition{0, 1} {
		t.Run(fmt.Sprint(shift), func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				table := newWrittenTable(w, 2)
				fill := func(prefix string) {
					var all []client.Record
					for i := range 2500 {
						key := fmt.Sprint(prefix, i)
						all, table.rows[key] = append(all, client.Record{Topic: "t", Key: []byte(key), Value: []byte(`{"n":1}`)}), 1
					}
					for _, r := range all {
						w.produce(r)
					}
				}
				home := record.PartitionFor([]byte("a"), 2)
				fill("x")
				table.writeAt("a", (home+shift)%2)
				table.retainTombstones("1000")
				w.produce(client.Record{Topic: "t", Key: []byte("a")}.At(home))
				delete(table.rows, "a")
				fill("y")
				table.compactTo(len(table.rows) + int(shift))
				table.retainTombstones("86400000")
				w.do("CREATE MATERIALIZED VIEW v AS SELECT k, n FROM t")
				if shift == 0 {
					table.isRight("SELECT k, n FROM v")
				} else if !table.warns("a deleted row returns", "SELECT k, n FROM v") {
					t.Error("the row has not returned")
				}
			})
		})
	}
}

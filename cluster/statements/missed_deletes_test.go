//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a view that was paused while a tombstone expired warns. Method: two paused views, of which one had read the tombstone.
func TestPausedViewMissesTombstone(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		_, err := w.m.Client().EnsureTopic(w.ctx, client.NewTopic{Name: "t", Partitions: 1, Configs: map[string]string{
			"cleanup.policy": "compact", "delete.retention.ms": "1000", "max.compaction.lag.ms": "1000",
		}})
		w.ok(err)
		w.do(`CREATE TABLE t (k VARCHAR PRIMARY KEY, n INT); INSERT INTO t VALUES ('a', 1), ('b', 2);
			CREATE MATERIALIZED VIEW behind AS SELECT sum(n) FROM t; FLUSH; PAUSE ALL`)
		w.do("CREATE MATERIALIZED VIEW level AS SELECT sum(n) FROM t")
		w.produce(client.Record{Topic: "t", Key: []byte("a")})
		w.do("FLUSH level; PAUSE ALL; INSERT INTO t VALUES ('c', 4)")
		w.becomes(func() any {
			<-time.After(10 * time.Second) // the clock is fake
			return len(w.records("t"))
		}, "2")
		w.do("RESUME ALL; FLUSH")
		for _, q := range w.do("SHOW QUERIES").Queries {
			w.equal(strings.Contains(fmt.Sprint(q), "removed tombstones"), fmt.Sprint(strings.Contains(strings.ToLower(q.ID), "behind")))
		}
	})
}

// Goal: a view that falls behind without a restart warns, and a new one does not. Method: its application is paused while the topic's last
// record, a tombstone, expires. Tombstones are not kept at all, and the table takes several fetches.
func TestLaggingViewMissesTombstone(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		_, err := w.m.Client().EnsureTopic(w.ctx, client.NewTopic{Name: "t", Partitions: 1, Configs: map[string]string{
			"cleanup.policy": "compact", "delete.retention.ms": "0", "max.compaction.lag.ms": "1000",
		}})
		w.ok(err)
		const create = "CREATE MATERIALIZED VIEW v AS SELECT sum(n) FROM t; FLUSH"
		w.do("CREATE TABLE t (k VARCHAR PRIMARY KEY, n INT); INSERT INTO t VALUES ('a', 1);" + create)
		app := w.do("SHOW QUERIES").Queries[0].App
		w.ok(w.m.Client().PauseApp(w.ctx, app))
		for key := range 20 {
			w.produce(client.Record{Topic: "t", Key: fmt.Append(nil, key), Value: fmt.Appendf(nil, `{"n":%300000d}`, key)})
		}
		w.produce(client.Record{Topic: "t", Key: []byte("a")})
		w.becomes(func() any {
			<-time.After(10 * time.Second) // the clock is fake
			return len(w.records("t"))
		}, "20")
		w.ok(w.m.Client().ResumeApp(w.ctx, app))
		for _, text := range []string{"FLUSH", "DROP MATERIALIZED VIEW v;" + create} {
			w.do(text)
			w.equal(strings.Contains(fmt.Sprint(w.do("SHOW QUERIES").Queries), "removed tombstones"), fmt.Sprint(text == "FLUSH"))
		}
	})
}

// Goal: what compaction has done decides, and not delete.retention.ms. Method: the setting is lowered and raised again while a query is
// paused. A second query is created when only the tombstone is left, and is set back to before it.
func TestTombstoneRetentionChanges(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		_, err := w.m.Client().EnsureTopic(w.ctx, client.NewTopic{Name: "t", Partitions: 1, Configs: map[string]string{
			"cleanup.policy": "compact", "max.compaction.lag.ms": "1000",
		}})
		w.ok(err)
		retain := func(ms string) {
			w.ok(w.m.Client().AlterConfigs(w.ctx, client.ConfigChange{Topic: "t", Set: map[string]string{"delete.retention.ms": ms}}))
		}
		compactTo := func(records string) {
			w.becomes(func() any {
				<-time.After(10 * time.Second) // the clock is fake
				return len(w.records("t"))
			}, records)
		}
		w.do(`CREATE TABLE t (k VARCHAR PRIMARY KEY, n INT); INSERT INTO t VALUES ('a', 1), ('b', 2);
			CREATE TABLE behind AS SELECT k, n FROM t; FLUSH; PAUSE ALL`)
		w.produce(client.Record{Topic: "t", Key: []byte("a")})
		w.do("INSERT INTO t VALUES ('c', 4)")
		compactTo("3")
		<-time.After(time.Minute) // for the leader's mark
		w.do("CREATE TABLE later AS SELECT k, n FROM t; FLUSH later; PAUSE ALL")
		later := w.do("SHOW QUERIES").Queries[1]
		_, err = w.m.ResetApp(w.ctx, later.App, true)
		w.ok(err)
		w.ok(w.m.Client().DeleteGroup(w.ctx, later.App))
		w.ok(w.m.Client().SetGroupOffsets(w.ctx, later.App, client.GroupOffset{
			TopicPartition: client.TopicPartition{Topic: "t"}, Offset: 2, LeaderEpoch: record.NoEpoch,
		}))
		retain("1000")
		compactTo("2")
		retain("86400000")
		w.do("RESUME ALL; FLUSH")
		for _, q := range w.do("SHOW QUERIES").Queries {
			w.equal(strings.Contains(q.Why, "removed tombstones"), fmt.Sprint(q.ID != later.ID))
		}
	})
}

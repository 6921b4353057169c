//go:build node || integration

package cluster_test

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: an application that kept its windows for a short time continues with a longer retention: its rows stay, its changelog
// loses the retention that 0.3.0 gave it, and the result of a window that is over can still be read when newer records have
// come. Method: run with the least retention, then with the default, on one node.
func TestRetentionGrows(t *testing.T) {
	visits := topology.NewTopic("visits", serde.String, serde.String)
	counts := topology.NewTopic("counts", serde.String, serde.String)
	perHour := topology.WindowKV("per-hour", serde.String, serde.Int64)
	noon := time.Now().Truncate(time.Hour).Add(-12 * time.Hour)
	m := start(t, cluster.Config{})
	makeTopics(t, m, 1, "visits", "counts")
	for life, windows := range []topology.Windows{topology.Tumbling(time.Hour).Retention(time.Hour), topology.Tumbling(time.Hour)} {
		b := topology.NewBuilder("shop")
		hours := topology.CountWindowed(topology.From(b, visits).GroupByKey(), windows, perHour)
		topology.Map(hours.ToStream(), func(w topology.Windowed[string], _ int64) (string, string) {
			return w.Key, strconv.Itoa(w.Start.UTC().Hour())
		}).To(counts)
		r := run(m, built(t, b))
		at := noon.Add(time.Duration(life) * time.Hour)
		visit := client.Record{Topic: "visits", Key: []byte("k"), Value: []byte("v"), TimestampMs: at.UnixMilli()}
		if _, err := m.Client().Produce(testContext(t), visit); err != nil {
			t.Fatal(err)
		}
		await(t, m, "counts", strconv.Itoa(at.UTC().Hour()))
		if got := retentionOf(t, m, "shop-per-hour-changelog"); got >= 0 {
			t.Errorf("life %d: the changelog keeps its records for %s", life, got)
		}
		if life == 1 {
			commits := time.NewTicker(10 * time.Millisecond)
			defer commits.Stop()
			for !counted(t, m, perHour, at) {
				<-commits.C
			}
			if !counted(t, m, perHour, noon) {
				t.Error("the result of the first hour has gone")
			}
		}
		stopRun(t, r)
		old := map[string]string{"cleanup.policy": "compact,delete", "retention.ms": "999000000"}
		if err := m.Client().AlterConfigs(testContext(t), client.ConfigChange{Topic: "shop-per-hour-changelog", Set: old}); err != nil {
			t.Fatal(err)
		}
	}
}

// counted reports whether a window has a committed result.
func counted(t *testing.T, m *cluster.Member, s topology.WindowStore[string, int64], start time.Time) bool {
	t.Helper()
	_, ok, err := topology.WindowGet(testContext(t), m, "shop", s, "k", start)
	if err != nil {
		t.Fatal(err)
	}
	return ok
}

// retentionOf is how long a topic keeps its records.
func retentionOf(t *testing.T, m *cluster.Member, topic string) time.Duration {
	t.Helper()
	entries, err := m.Client().DescribeConfigs(testContext(t), topic)
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(entries, func(e client.ConfigEntry) bool { return e.Key == "retention.ms" })
	ms, err := strconv.ParseInt(entries[at].Value, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return time.Duration(ms) * time.Millisecond
}

//go:build node || integration

package cluster_test

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: on a node, too, the last window emits its final result though nothing newer comes. Method: one record, and the shortest
// wait that there is.
func TestLastWindowCloses(t *testing.T) {
	visits := topology.NewTopic("visits", serde.String, serde.String)
	final := topology.NewTopic("final", serde.String, serde.String)
	m := start(t, cluster.Config{})
	makeTopics(t, m, 1, "visits", "final")
	b := topology.NewBuilder("shop", topology.IdleAfter(time.Second))
	counts := topology.CountWindowed(topology.From(b, visits).GroupByKey(), topology.Tumbling(100*time.Millisecond),
		topology.WindowKV("counts", serde.String, serde.Int64), topology.EmitFinal())
	topology.Map(counts.ToStream(), func(w topology.Windowed[string], _ int64) (string, string) {
		return w.Key, "closed"
	}).To(final)
	r := run(m, built(t, b))
	put(t, m, "visits", 0, "v")
	await(t, m, "final", "closed")
	stopRun(t, r)
}

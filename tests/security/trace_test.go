//go:build node || integration

package security

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: a graph takes the permission to describe its application and a trace that to read its topic, and a trace shows only
// applications and outputs that may be described. Method: one user gets one ACL after the other.
func TestTraceRights(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.addTopic(t, "in")
	w.addTopic(t, "hidden")
	b := topology.NewBuilder("copy")
	topology.From(b, topology.NewTopic("in", serde.String, serde.String)).To(topology.NewTopic("hidden", serde.String, serde.String))
	topo, err := b.Build()
	check(t, err)
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- w.Run(ctx, topo) }()
	defer func() { stop(); check(t, <-ended) }()

	const graph, switched, traced = "/api/v1/apps/copy/graph", "/api/v1/topics/in/trace", "/api/v1/topics/in/partitions/0/records/0/trace"
	ann, look := w.certificateOf(t, "ann"), time.NewTicker(5*time.Millisecond)
	defer look.Stop()
	await := func(method, path, want string) {
		t.Helper()
		for ctx := within(t); ; <-look.C {
			a, body := w.httpAsk(t, ann, "", method, path, "")
			if strings.Contains(a.Status+" "+body, want) {
				return
			} else if ctx.Err() != nil {
				t.Fatalf("%s %s: %s %s, want %s", method, path, a.Status, body, want)
			}
		}
	}
	for ctx := within(t); len(w.AppReports()) == 0; <-look.C {
		check(t, ctx.Err())
	}
	w.allow(t, "ann", access.Topic, "in", access.Describe)
	for _, path := range []string{graph, switched, traced, "/api/v1/apps/ghost/graph", "/api/v1/topics/ghost/trace"} {
		await("GET", path, "403 ")
	}
	await("POST", switched, "403 ")
	w.allow(t, "ann", access.Topic, "in", access.Read)
	await("POST", switched, `"until_ms":0,"applications":[]`)
	await("GET", traced, `{"applications":[]}`)
	w.allow(t, "ann", access.Topic, "copy-…", access.Describe)
	await("GET", graph, "200 ")
	await("GET", switched, `"until_ms":0,"applications":["copy"]`)
	await("POST", switched, `"applications":["copy"]`)
	_, err = w.Client().Produce(within(t), client.Record{Topic: "in", Value: []byte("a")})
	check(t, err)
	await("GET", traced, `"fate":"written","in":1,"out":1}],"stores":[],"outputs":[]`)
	w.allow(t, "ann", access.Topic, "hidden", access.Describe)
	await("GET", traced, `"topic":"hidden"`)
}

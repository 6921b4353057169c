//go:build integration

package workers

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
)

// Goal: one worker serves the tasks of all nodes, and each message counts once across a changed topology and the loss of the worker's
// node. Method: three nodes; every message emits its actor's count; the node is killed while the worker has a batch.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t)
	first, w := at(t, c.Servers[0]), at(t, c.Servers[1])
	w.createTopics("a.in", "out")
	const actors, each = 30, 20
	var counts, emitted []string
	produce := func() {
		var records []string
		before := len(emitted) / actors
		counts = nil
		for id := range actors {
			counts = append(counts, fmt.Sprintf("%02d=%d", id, before+each))
			for n := range each {
				records, emitted = append(records, fmt.Sprintf("%02d=emit out", id)), append(emitted, fmt.Sprintf("%02d=%d", id, before+n+1))
			}
		}
		w.produce("a.in", records...)
	}
	first.start("a", "v1", rawworker.Count)
	w.eventually(func() string {
		nodes := map[any]bool{}
		for _, task := range w.state("a", app.Running, "worker-v1").Tasks {
			nodes[task.Member] = true
		}
		return fmt.Sprint(len(nodes), " nodes")
	}, "3 nodes")
	produce()
	w.counts("a", strings.Join(counts, " "))

	r := rawworker.Registration("a", "v2")
	r.Types[0].Inputs = append(r.Types[0].Inputs, "more")
	worker := first.connect(r)
	w.has(worker.Registered.Addresses, first.node.GRPC())
	produce()
	b, err := worker.Next()
	w.ok(err)
	worker.Respond(rawworker.Count(b))
	_, err = worker.Next()
	w.ok(err)
	first.node.Kill()
	r.Reconnect = true
	harness.Await(t, patience, func() bool {
		worker, err = rawworker.Connect(w.ctx, c.Servers[2].GRPC(), r)
		return err == nil || !fault.CodeOf(err).Retryable()
	}, "the worker reconnects")
	w.ok(err)
	ended := worker.Serve(rawworker.CountOrRaise)
	produce()
	w.counts("a", strings.Join(counts, " "))
	slices.Sort(emitted)
	w.has(w.read("out", len(emitted)), fmt.Sprint(emitted))

	w.produce("a.in", "a=raise 1", "b=raise 2", "c=raise 3", "d=raise 4", "e=raise 5", "f=raise 6")
	w.state("a", app.Failed, "6 actors are blocked")
	deleted, err := w.client.RemoveApp(w.ctx, "a", true)
	w.ok(err)
	w.has(deleted.Topics, "a-counter-changelog")
	w.fails(<-ended, fault.UnknownApp)
}

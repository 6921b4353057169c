//go:build integration

package workers

import (
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
)

// Goal: the commands find and repair the actors of a worker, and show them without one. Method: the binary, and two actors that fail
// until the test says otherwise.
func TestActorCommands(t *testing.T) {
	w := newWorld(t)
	var repaired atomic.Bool
	handle := func(b *apiv1.WorkBatch) *apiv1.WorkResult {
		if repaired.Load() {
			return rawworker.Count(b)
		}
		return rawworker.CountOrRaise(b)
	}
	worker := w.start("a", "v1", handle)
	w.produce("a.in", "x=first", "x=raise it", "x=last", "y=raise too")
	w.eventually(func() string { return w.run("actor types") }, "running (2 blocked)")
	const blocked = "a: 2 actors are blocked by failed messages"
	w.eventually(func() string { return w.run("app ls") }, "failed", blocked)
	w.eventually(func() string { return w.run("cluster health") }, blocked)
	worker.Kill()
	w.eventually(func() string { return w.run("actor types") }, "waiting")
	w.has(w.run("actor describe a counter x"), "ValueError: it", "Traceback", "waiting        2", "a.in/", "first", "last", "exit: <nil>")
	w.has(w.run("actor state a counter x"), "the actor is blocked", "exit: <nil>")
	w.has(w.run("actor skip a counter x"), "has no worker")

	w.start("a", "v1", handle)
	w.eventually(func() string { return w.run("actor types") }, "running")
	w.eventually(func() string { return w.run("actor blocked a counter") }, "ValueError: it", "ValueError: too")
	w.has(w.run("actor edit a counter x {"), "it is not JSON")
	w.has(w.run(`actor edit a counter x {"pin":"***","$millstream":{".pin":{"secret":"1"}}}`), "exit: <nil>")
	for _, state := range []string{`10`, `{"pin":"***"}`, `{"$millstream":null}`, `{"a":{"$millstream":{}}}`, `{"$Millstream":{}}`} {
		w.has(w.run("actor edit a counter x "+state), `write "$millstream": {} to drop them`)
	}
	w.has(w.run("actor state a counter x"), "secret")
	w.has(w.run(`actor edit a counter x {"pin":"2","$millstream":{}}`), "exit: <nil>")
	w.has(w.run("actor edit a counter x 10"), "exit: <nil>")
	w.eventually(func() string { return w.run("actor skip a counter x") }, "messages skipped: 1")
	w.counts("a", "x=11")
	repaired.Store(true)
	w.has(w.run("actor retry a counter --all"), "exit: <nil>")
	w.has(w.run("actor resend a"), "sent: 1, sent before: 0, not sent: 0", "exit: <nil>")
	w.has(w.run("actor resend a counter x"), "sent: 0, sent before: 1")
	w.counts("a", "x=12 y=1")
	w.has(w.run("actor delete a counter y"), "--yes")
	w.has(w.run("actor delete a counter y --yes"), "are deleted")
	w.counts("a", "x=12")
	w.state("a", app.Running)
}

// Goal: a blocked actor keeps its error after a restart of the node, until a worker can retry it. Method: kill both, and start the node
// alone; then a worker that no longer fails.
func TestBlockedWithoutWorker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	w := at(t, harness.StartServer(t, dir))
	worker := w.start("a", "v1", rawworker.CountOrRaise)
	w.produce("a.in", "x=raise it")
	w.eventually(func() string { return w.run("actor types") }, "running (1 blocked)")
	worker.Kill()
	w.node.Kill()
	w = at(t, harness.StartServer(t, dir))
	w.state("a", app.Waiting)
	w.produce("a.in", "x=later")
	w.eventually(func() string { return w.run("actor describe a counter x") }, "ValueError: it", "waiting        2")
	w.has(w.run("actor blocked a counter"), "ValueError: it")
	w.start("a", "v1", rawworker.Count)
	w.counts("a", "x=2")
}

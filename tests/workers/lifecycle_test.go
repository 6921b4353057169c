//go:build integration

package workers

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: every effect works, and the application appears wherever others do, with its worker. Method: one message of each kind, then
// the commands, routes and metrics; then the worker drains.
func TestEffectsAndReports(t *testing.T) {
	w := newWorld(t)
	w.createTopics("a.in")
	worker := w.connect(rawworker.Registration("a", "v1"))
	w.ok(worker.Send(&apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Log{Log: &apiv1.WorkerLog{Text: "model loaded"}}}))
	worker.Serve(rawworker.Count)
	w.produce("a.in", "e=emit alerts", "s=send to", "q=ask of", "t=timer soon", "r=refuse no", "\xff=an id that is not text")
	w.counts("a", "e=1 of=1 q=2 s=1 t=2 to=1")
	w.has(w.read("alerts", 1), "[e=1]")
	w.has(w.read("a-dead-letter", 1), "an id that is not text")
	request := call.Request{To: call.Address{App: "a", Type: "counter", ID: "e"}, Message: []byte("x"), RequestID: "once"}
	for range 2 {
		reply, err := w.client.CallActor(w.ctx, request)
		w.has(fmt.Sprint(string(reply), err), "2<nil>")
	}
	_, err := w.client.CallActor(w.ctx, call.Request{To: request.To, Message: []byte("refuse no funds")})
	w.fails(err, fault.ActorFailed, "no funds")

	w.has(w.run("app ls"), "running")
	w.has(w.run("app describe a"), "version     v1", "worker-v1", "12.50s", "64MiB")
	w.has(w.run("app query a counter to"), "1", "exit: <nil>")
	w.has(w.run("app logs a"), "worker connected", "model loaded")
	w.has(w.request("GET", "/api/v1/apps/a"), `"cpu_seconds":12.5`, `"error_type":"Undeliverable"`)
	w.has(w.request("GET", "/metrics"), `millstream_worker_cpu_seconds_total{app="a",version="v1",worker="worker-v1"} 12.5`)
	live := func() string { return w.request("GET", "/api/v1/live") }
	w.eventually(live, `"state":"running","tasks"`, `"alerts":{"rate"`, `"a.in":{"rate"`)

	worker.Kill()
	worker = w.connect(rawworker.Registration("a", "v1"))
	w.ok(worker.Send(&apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Drain{Drain: &apiv1.WorkerDrain{}}}))
	w.ok(<-worker.Serve(rawworker.Count))
	w.produce("a.in", "e=")
	harness.Await(t, patience, func() bool { return w.state("a", app.Waiting).LagRecords > 0 }, "the waiting message counts as lag")
	w.has(w.run("cluster health"), "warn  workers", "application a: no worker is connected", "exit: <nil>")
	w.has(w.run("app ls"), "0 workers")
	w.eventually(live, `"state":"waiting","tasks"`, "application a: no worker is connected")
}

// Goal: a new version gets the new batches while the old one drains, only a rollback brings the old one back, and no task restarts.
// Method: the old worker holds a batch during the change.
func TestVersions(t *testing.T) {
	w := newWorld(t)
	w.createTopics("a.in")
	v1 := rawworker.Registration("a", "v1")
	old := w.connect(v1)
	epochs := w.epochs("a")
	w.produce("a.in", "held=")
	held, err := old.Next()
	w.ok(err)
	ended := w.connect(rawworker.Registration("a", "v2")).Serve(rawworker.Count)
	w.produce("a.in", "new=")
	w.counts("a", "new=1")
	w.state("a", app.Running, "Version:v2 Owner", "Draining:true")
	old.Respond(&apiv1.WorkResult{BatchId: held.Id, States: [][]byte{[]byte("100")}})
	_, err = old.Next()
	w.fails(err, fault.WorkerReplaced, "v2")
	w.has(map[string][]string(old.Trailer()), "millstream-code:[WORKER_REPLACED]", "millstream-retryable:[false]")

	w.refused(v1, fault.WorkerReplaced)
	v1.Rollback, v1.Reconnect = true, true
	w.refused(v1, fault.WorkerReplaced)
	v1.Reconnect = false
	w.connect(v1).Serve(rawworker.Count)
	w.fails(<-ended, fault.WorkerReplaced)
	w.produce("a.in", "held=")
	w.counts("a", "held=101 new=1")
	w.has(w.epochs("a"), epochs)
}

// Goal: changed inputs and types keep the state and a pause, a reset and a removal do what they say, and none of it touches another
// application. Method: one after the other, beside an application whose task epochs are compared.
func TestChangesAndRemoval(t *testing.T) {
	w := newWorld(t)
	w.createTopics("a.in")
	w.start("other", "v1", rawworker.Count)
	epochs := w.epochs("other")
	w.start("a", "v1", rawworker.Count)
	w.produce("a.in", "x=", "y=", "z=")
	w.counts("a", "x=1 y=1 z=1")

	_, err := w.client.CreateTopic(w.ctx, client.NewTopic{Name: "more", Partitions: 5})
	w.ok(errors.Join(err, w.client.PauseApp(w.ctx, "a")))
	r := rawworker.Registration("a", "v2")
	r.Types = append(r.Types, &apiv1.WorkerActorType{Name: "audit", Inputs: []string{"a.in"}})
	r.Types[0].Inputs, r.Types[0].Partitions = []string{"a.in", "more"}, 7
	w.refused(r, fault.PolicyViolation, "not in 7")
	r.Types[0].Partitions = 0
	w.connect(r).Serve(rawworker.Count)
	w.produce("more", "x=")
	w.state("a", app.Paused, "Version:v2 Owner")
	w.ok(w.client.ResumeApp(w.ctx, "a"))
	w.counts("a", "x=2 y=1 z=1")

	r = rawworker.Registration("a", "v3")
	w.refused(r, fault.PolicyViolation, "audit")
	r.DroppedTypes = []string{"audit"}
	ended := w.connect(r).Serve(rawworker.Count)
	w.has(w.run("app reset a --execute"), "has connected workers")
	w.has(w.run("app remove a"), "--keep-state or --delete-state")
	w.has(w.run("app remove a --keep-state"), "kept its state")
	w.fails(<-ended, fault.UnknownApp)
	r.Reconnect = true
	w.refused(r, fault.UnknownApp)
	worker := w.start("a", "v1", rawworker.Count)
	w.produce("a.in", "y=")
	w.counts("a", "x=2 y=2 z=1")

	worker.Kill()
	w.state("a", app.Waiting)
	w.has(w.run("app reset a --execute"), "a-counter-changelog", "exit: <nil>")
	w.start("a", "v1", rawworker.Count)
	w.counts("a", "x=1 y=2 z=1")
	w.has(w.request("DELETE", "/api/v1/apps/a"), "400 ", "state=keep")
	w.has(w.request("DELETE", "/api/v1/apps/a?state=delete"), "200 ", "a-counter-changelog")
	w.has(w.request("GET", "/api/v1/apps/a"), "404 ")
	w.has(w.request("GET", "/api/v1/topics/a-counter-changelog"), "404 ")
	w.has(w.epochs("other"), epochs)
}

// Goal: a crash and a restore keep the definition, its replaced versions and the state. Method: workers that only reconnect, which
// cannot define anything.
func TestRestartAndRestore(t *testing.T) {
	t.Parallel()
	dir, backups, restored := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "data")
	w := at(t, harness.StartServer(t, dir, "--backup-url", backups))
	w.start("a", "v1", rawworker.Count)
	w.start("a", "v2", rawworker.Count)
	w.produce("a.in", "x=")
	w.counts("a", "x=1")
	w.has(w.run("backup create"), "exit: <nil>")
	w.node.Kill()
	w.has(w.run("backup restore "+backups+" --data "+restored), "exit: <nil>")
	for _, dir := range []string{dir, restored} {
		w = at(t, harness.StartServer(t, dir))
		w.state("a", app.Waiting, "Version:v2")
		w.refused(rawworker.Registration("a", "v1"), fault.WorkerReplaced)
		r := rawworker.Registration("a", "v2")
		r.Reconnect = true
		ended := w.connect(r).Serve(rawworker.Count)
		w.produce("a.in", "x=")
		w.counts("a", "x=2")
		w.node.Stop()
		w.fails(<-ended, fault.Closing)
	}
}

//go:build integration

package workers

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
)

// Goal: with a released worker each message takes effect once, across kills and an upgrade of the worker. Method: numbers pass through
// timers, asks, sends and emits while the worker and then the node are killed; a worker of this build joins it, and then goes on alone.
func TestReleasedWorkerExactlyOnce(t *testing.T) {
	withReleasedPython(t, func(t *testing.T, release harness.PythonPackage) {
		p := newProbe(t)
		doomed := p.startWorker(release, "--die-at", strconv.Itoa(probeActors))
		p.feed()
		if status := doomed.End(); status != -1 {
			t.Fatalf("the worker has not killed itself, but ended with status %d", status)
		}
		old := p.startWorker(release)
		p.verify()

		number := strconv.Itoa(p.next("caller"))
		repeatCall := func() {
			p.state("probe", app.Running)
			reply, err := p.call("sums", "caller", number, "once")
			p.has(fmt.Sprintf("[%s] %v", reply, err), "["+number+"] <nil>")
		}
		repeatCall()
		_, err := p.call("sums", "caller", "0", "")
		p.fails(err, fault.ActorFailed, "zero is refused")
		_, err = p.call("sums", "caller", `"no number"`, "")
		p.fails(err, fault.InvalidRecord)
		p.feed()
		p.restartNode(p.address)
		p.verify()
		repeatCall()

		p.startWorker(harness.CurrentPython())
		p.awaitWorkers(func(workers []app.Worker) bool {
			p.feed()
			p.verify()
			return len(workers) == 2 && workers[0].Messages > 0 && workers[1].Messages > 0
		})
		p.feed()
		old.Stop()
		p.endsNormally(old)
		p.feed()
		p.verify()
		repeatCall()
	})
}

// Goal: a released worker gets every part of a record, can write each, and keeps its limits. Method: it mirrors a record with headers and
// a null one, and goes up to each documented limit.
func TestReleasedWorkerRecordsAndLimits(t *testing.T) {
	withReleasedPython(t, func(t *testing.T, release harness.PythonPackage) {
		p := newProbe(t)
		p.createTopics("originals", "mirrored", "copies")
		p.startWorker(release)
		headers := []record.Header{{Key: "h", Value: []byte("1")}, {Key: "h", Value: []byte{}}, {Key: "null"}}
		const written = 1_700_000_000_123
		for _, value := range [][]byte{[]byte("7"), nil} {
			r := client.Record{Topic: "originals", Key: []byte("é"), Value: value, Headers: headers}
			_, err := p.client.Produce(p.ctx, r.At(2).Timed(written))
			p.ok(err)
		}
		p.has(p.read("mirrored", 2),
			fmt.Sprintf(`[é=[7,"originals",2,0,%d,false,null] é=[null,"originals",2,1,%[1]d,false,null]]`, written))
		var copies []string
		for _, r := range p.records("copies", 2) {
			copies = append(copies, fmt.Sprintf("%#v %#v %#v", r.Key, r.Value, r.Headers))
		}
		p.has(copies, fmt.Sprintf("[]byte(nil) []byte{0x37} %#v", headers), fmt.Sprintf("[]byte(nil) []byte(nil) %#v", headers))

		for _, limit := range []string{"state", "result", "effects", "names"} {
			reply, err := p.call("greedy", limit, strconv.Quote(limit), "")
			p.has(fmt.Sprint(reply, err), strconv.Quote(limit)+"<nil>")
		}
		state, large, many := len(p.stateOf("greedy", "state"))-len("[]"), len(p.records("large", 9)), len(p.records("many", 9999))
		if state != 900<<10 || large != 9 || many != 9999 {
			t.Errorf("got a state of %d bytes, %d large records and %d small ones", state, large, many)
		}
	})
}

// Goal: the error policies and attempts of a released worker keep their meaning. Method: an actor type for each, whose handler fails at
// its first attempt only, between two other messages.
func TestReleasedWorkerPolicies(t *testing.T) {
	withReleasedPython(t, func(t *testing.T, release harness.PythonPackage) {
		p := newProbe(t)
		p.startWorker(release)
		const all, without = `["before","raise","after"]`, `["before","after"]`
		for _, c := range []struct{ actorType, id, message, handled string }{
			{"skip", "x", "raise", without}, {"dead_letter", "x", "raise", without}, {"retry", "x", "raise", all},
			{"twice", "x", "raise", all}, {"twice", "y", "permanent", without},
		} {
			p.produce(c.actorType, c.id+`="before"`, c.id+"="+strconv.Quote(c.message), c.id+`="after"`)
			p.eventually(func() string { return p.stateOf(c.actorType, c.id) }, c.handled)
		}
		p.has(p.read("probe-dead-letter", 1), `[x="raise"]`)

		p.produce("fail", `x="before"`, `x="raise"`, `x="after"`)
		p.state("probe", app.Failed, "ActorType:fail", "ErrorType:KeyError", "Blocking:true", "try again", "in fail_once")
		p.eventually(func() string { return p.stateOf("fail", "x") }, `["before"]`)
		p.ok(p.client.ResumeApp(p.ctx, "probe"))
		p.eventually(func() string { return p.stateOf("fail", "x") }, all)
	})
}

// Goal: a released worker ends normally when it is replaced or removed, also if it learns that only on reconnecting, and it can drop
// a type. Method: the changes happen while the node listens on another address than the worker knows.
func TestReleasedWorkerEnds(t *testing.T) {
	withReleasedPython(t, func(t *testing.T, release harness.PythonPackage) {
		p := newProbe(t)
		replaced := p.startWorker(release)
		p.feed()
		p.restartNode(harness.FreeAddress(t))
		p.startWorker(harness.CurrentPython(), "--version", "2").Stop()
		p.restartNode(p.address)
		p.endsNormally(replaced)

		absent := p.startWorker(release, "--version", "3", "--drop-mirror")
		p.verify()
		p.restartNode(harness.FreeAddress(t))
		present := p.startWorker(release, "--version", "3", "--drop-mirror")
		_, err := p.client.RemoveApp(p.ctx, "probe", false)
		p.ok(err)
		p.endsNormally(present)
		p.restartNode(p.address)
		p.endsNormally(absent)
	})
}

// Goal: the heartbeats of both sides keep the stream of an idle released worker open. Method: its first stream outlasts the session.
func TestReleasedWorkerStaysConnected(t *testing.T) {
	withReleasedPython(t, func(t *testing.T, release harness.PythonPackage) {
		p := newProbe(t)
		session := time.Duration(p.connect(rawworker.Registration("other", "v1")).Registered.SessionTimeoutMs) * time.Millisecond
		worker := p.startWorker(release)
		p.awaitWorkers(func(workers []app.Worker) bool {
			<-time.After(session / 50) // the node is spared
			outlasted := len(workers) == 1 && time.Since(time.UnixMilli(workers[0].ConnectedMs)) > session+session/4
			return outlasted || connections(worker) > 1
		})
		if connections(worker) != 1 {
			t.Errorf("the worker has connected again:\n%s", worker.Log())
		}
	})
}

// Goal: a released worker serves all nodes through one, and finds the others by itself. Method: the only node that it was given is killed.
func TestReleasedWorkerFindsOtherNodes(t *testing.T) {
	withReleasedPython(t, func(t *testing.T, release harness.PythonPackage) {
		c := harness.StartCluster(t)
		p := &probe{world: at(t, c.Servers[0]), sums: map[string]sums{}}
		p.eventually(func() string { // a node passes on only the addresses that it has learned
			worker := p.connect(rawworker.Registration("other", "v1"))
			defer worker.Kill()
			return fmt.Sprint(worker.Registered.Addresses)
		}, c.Servers[1].GRPC(), c.Servers[2].GRPC())
		p.startWorker(release)
		p.feed()
		p.verify()
		p.feed()
		c.Servers[0].Kill()
		p.world = at(t, c.Servers[1])
		p.verify()
	})
}

// Goal: what a release's Python package has tested with its own node holds with this one. Method: its tests, unchanged, with this binary.
// They cover all forms of handlers, time-outs, drains, rollbacks, passwords, logs and the manual's programs.
func TestReleasedPythonTests(t *testing.T) {
	withReleasedPython(t, func(t *testing.T, release harness.PythonPackage) {
		cmd := release.Command(t, "-m", "pytest", "-q", "-m", "node")
		cmd.Dir, cmd.Env = release.Dir, append(cmd.Env, integration.BinaryVariable+"="+harness.Binary(t))
		out, err := cmd.CombinedOutput()
		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		summary := lines[len(lines)-1]
		if t.Log(summary); err != nil || strings.Contains(summary, "skipped") {
			t.Errorf("pytest: %v\n%s", err, out)
		}
	})
}

// Goal: these tests cannot pass with this checkout's package in place of a release's. Method: it is put on the worker's path.
func TestReleasedImportControl(t *testing.T) {
	withReleasedPython(t, func(t *testing.T, release harness.PythonPackage) {
		cmd := release.Command(t, "testdata/probe.py", "--help")
		cmd.Env = slices.Concat(cmd.Env, []string{"PYTHONPATH=" + harness.CurrentPython().Sources()})
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "not from "+release.Sources()) {
			t.Errorf("the process ended with %v:\n%s", err, out)
		}
	})
}

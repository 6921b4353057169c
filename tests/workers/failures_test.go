//go:build integration

package workers

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/millstream-io/millstream/cluster/app"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
)

// Goal: an exception blocks its actor and shows its traceback and record, until a skip, a resume or a fixed version. Method: three
// failing messages, one for each way.
func TestException(t *testing.T) {
	w := newWorld(t)
	w.createTopics("a.in")
	var repaired atomic.Bool
	w.start("a", "v1", func(b *apiv1.WorkBatch) *apiv1.WorkResult {
		if repaired.Load() {
			return rawworker.Count(b)
		}
		return rawworker.CountOrRaise(b)
	})
	w.produce("a.in", "x=", "x=raise first", "x=", "y=")
	f := w.state("a", app.Failed, "1 actor is blocked").Workers.Failures[0]
	w.counts("a", "x=1 y=1")
	described := w.run("app describe a")
	w.has(described, "ValueError: first", `File "counter.py", line 7`, "raise first", "a.in/", "app skip a "+f.Place())
	w.has(w.run("app logs a"), "counter.py")
	w.has(w.run("app skip a "+f.Place()+" --execute"), "exit: <nil>")
	w.counts("a", "x=2 y=1")
	w.has(w.read("a-dead-letter", 1), "[x=raise first]")
	w.state("a", app.Running)

	w.produce("a.in", "x=raise second")
	w.state("a", app.Failed, "second")
	repaired.Store(true)
	w.ok(w.client.ResumeApp(w.ctx, "a"))
	w.counts("a", "x=3 y=1")

	repaired.Store(false)
	w.produce("a.in", "x=raise third")
	w.state("a", app.Failed, "third")
	w.start("a", "v2", rawworker.Count)
	w.counts("a", "x=4 y=1")
	w.state("a", app.Running)
}

// Goal: a forbidden effect fails only its own message, and the policy applies. Method: such messages between good ones of one actor.
func TestRefusedEffects(t *testing.T) {
	w := newWorld(t)
	r := rawworker.Registration("a", "v1")
	r.Types[0].OnError = apiv1.WorkerErrorPolicy_WORKER_ERROR_POLICY_DEAD_LETTER
	w.connect(r).Serve(rawworker.CountOrRaise)
	bad := []string{"x=emit __consumer_offsets", "x=emit a-counter-changelog", "x=emit no/name", "x=raise it", "x=send", "x=timer"}
	var all []string
	for _, record := range bad {
		all = append(all, "x=", "x=", record)
	}
	w.produce("a.in", append(all, "x=")...)
	w.counts("a", "x=13")
	w.has(w.read("a-dead-letter", len(bad)), fmt.Sprint(bad))
	w.state("a", app.Running, "EffectRefused", "internal topic", "ValueError")
}

// Goal: a record that kills every worker is singled out, and the others are handled once. Method: a worker that exits at it is
// restarted again and again.
func TestRecordThatKillsWorkers(t *testing.T) {
	w := newWorld(t)
	w.createTopics("a.in")
	good := slices.Repeat([]string{"x=", "y=", "z="}, 50)
	w.produce("a.in", slices.Concat(good, []string{"x=fatal"}, good)...)
	handle := func(b *apiv1.WorkBatch) *apiv1.WorkResult {
		if slices.ContainsFunc(b.Values, func(v []byte) bool { return string(v) == "fatal" }) {
			return nil
		}
		return rawworker.Count(b)
	}
	r := rawworker.Registration("a", "v1")
	r.MaxInFlight = 1 // so that each exit is one loss
	for range 4 {
		t.Log("the worker has ended:", <-w.connect(r).Serve(handle))
		w.state("a", "", "WorkerLost", "no worker")
	}
	w.connect(r).Serve(handle)
	f := w.state("a", app.Failed, "1 actor is blocked").Workers.Failures[0]
	w.has(f.Value+" "+f.Error, "fatal 4 workers were lost")
	w.counts("a", "x=50 y=100 z=100")
	_, err := w.client.SkipRecord(w.ctx, "a", f.Topic, f.Partition, f.Offset, true)
	w.ok(err)
	w.counts("a", "x=100 y=100 z=100")
}

// misbehaviours is what a worker does with its first batch, and what the status then says.
var misbehaviours = map[string]struct {
	do   func(*rawworker.Worker, *apiv1.WorkBatch)
	says string
}{
	"stops-reading": {func(*rawworker.Worker, *apiv1.WorkBatch) {}, "no result for"},
	"hangs": {func(w *rawworker.Worker, _ *apiv1.WorkBatch) {
		for _, err := w.Next(); err == nil; {
			_, err = w.Next()
		}
	}, "no result for"},
	"floods": {func(w *rawworker.Worker, _ *apiv1.WorkBatch) {
		for open := true; open; {
			open = w.Heartbeat()
		}
	}, "no result for"},
	"wrong-batch": {func(w *rawworker.Worker, b *apiv1.WorkBatch) { w.Respond(&apiv1.WorkResult{BatchId: b.Id + 1}) }, "does not have"},
	"no-states":   {func(w *rawworker.Worker, b *apiv1.WorkBatch) { w.Respond(&apiv1.WorkResult{BatchId: b.Id}) }, "0 states"},
	"too-large": {func(w *rawworker.Worker, b *apiv1.WorkBatch) {
		w.Respond(&apiv1.WorkResult{BatchId: b.Id, States: [][]byte{make([]byte, 9<<20)}})
	}, "the limit is"},
	"empty-effects": {func(w *rawworker.Worker, b *apiv1.WorkBatch) {
		w.Respond(&apiv1.WorkResult{BatchId: b.Id, Effects: slices.Repeat([]*apiv1.WorkEffect{{}}, 1<<18)})
	}, "list elements"},
	"not-protobuf": {func(w *rawworker.Worker, _ *apiv1.WorkBatch) {
		m := &emptypb.Empty{}
		m.ProtoReflect().SetUnknown([]byte("\x12\x03\xff\xff\xff"))
		_ = w.SendMsg(m)
	}, "not a WorkRequest"},
}

// Goal: a misbehaving worker costs only its own application, and loses nothing of it. Method: all kinds at once beside a sound
// application, with records larger than gRPC's window; then sound workers take over.
func TestMisbehavingWorkers(t *testing.T) {
	w := newWorld(t)
	w.start("sound", "v1", rawworker.Count)
	epochs, large := w.epochs("sound"), strings.Repeat("x", 300<<10)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for name, m := range misbehaviours {
		r := rawworker.Registration(name, "v1")
		if r.MaxInFlight = 8; m.says == "no result for" {
			r.Types[0].TimeoutMs = 3000
		}
		w.createTopics(name + ".in")
		worker := w.connect(r)
		w.produce(name+".in", "x="+large, "y="+large, "z="+large)
		running.Go(func() {
			if b, err := worker.Next(); err == nil {
				m.do(worker, b)
			}
		})
	}
	w.produce("sound.in", "x=")
	w.counts("sound", "x=1")
	for name, m := range misbehaviours {
		w.state(name, app.Waiting, "WorkerLost", m.says)
		w.start(name, "v2", rawworker.Count)
	}
	for name := range misbehaviours {
		w.counts(name, "x=1 y=1 z=1")
	}
	w.has(w.epochs("sound"), epochs)
}

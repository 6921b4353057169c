//go:build integration

package workers

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: retry holds only its actor and needs no operator; skip drops the message and says so. Method: one application for each.
func TestRetryAndSkip(t *testing.T) {
	w := newWorld(t)
	var repaired atomic.Bool
	for name, policy := range map[string]apiv1.WorkerErrorPolicy{
		"retries": apiv1.WorkerErrorPolicy_WORKER_ERROR_POLICY_RETRY, "skips": apiv1.WorkerErrorPolicy_WORKER_ERROR_POLICY_SKIP,
	} {
		r := rawworker.Registration(name, "v1")
		r.Types[0].OnError = policy
		w.connect(r).Serve(func(b *apiv1.WorkBatch) *apiv1.WorkResult {
			if repaired.Load() {
				return rawworker.Count(b)
			}
			return rawworker.CountOrRaise(b)
		})
		w.produce(name+".in", "x=", "x=raise it", "x=", "y=")
		w.eventually(func() string { return w.run("app describe " + name) }, "ValueError: it")
	}
	w.counts("skips", "x=2 y=1")
	w.eventually(func() string { return w.run("app ls") }, "1 record: process error, skip")
	w.counts("retries", "x=1 y=1")
	repaired.Store(true)
	w.counts("retries", "x=3 y=1")
}

// Goal: an emitted record that its topic rejects blocks its actor, and is written once when the topic takes it.
// Method: a topic whose size limit is below the record's key, and is then raised.
func TestRejectedOutput(t *testing.T) {
	w := newWorld(t)
	w.has(w.run("topic create small --config max.message.bytes=1024"), "exit: <nil>")
	w.start("a", "v1", rawworker.CountOrRaise)
	id := strings.Repeat("x", 1024)
	w.produce("a.in", id+"=emit small")
	w.state("a", app.Failed, "small", "1 actor is blocked")
	w.produce("a.in", "y=")
	w.counts("a", "y=1")
	w.has(w.run("topic alter small --config max.message.bytes=100000"), "exit: <nil>")
	w.ok(w.client.ResumeApp(w.ctx, "a"))
	w.counts("a", id+"=1 y=1")
	w.has(w.read("small", 1), id)
}

// Goal: with fail_calls an exception goes to its caller alone. Without it, both that caller and the next learn at once that the actor is
// blocked, and no backlog of it stops a neighbour. Method: one application for each.
func TestFailedCall(t *testing.T) {
	w := newWorld(t)
	ask := func(name, message string) (string, error) {
		reply, err := w.client.CallActor(w.ctx, call.Request{To: call.Address{App: name, Type: "counter", ID: "x"}, Message: []byte(message)})
		return string(reply), err
	}
	for name, failCalls := range map[string]bool{"fails": true, "blocks": false} {
		r := rawworker.Registration(name, "v1")
		r.Types[0].FailCalls, r.Types[0].Partitions = failCalls, 1
		w.connect(r).Serve(rawworker.CountOrRaise)
		w.state(name, app.Running)
	}
	_, err := ask("fails", "raise it")
	w.fails(err, fault.ActorFailed, "ValueError: it")
	reply, err := ask("fails", "")
	w.ok(err)
	w.has(reply, "1")
	w.state("fails", app.Running, "counter.py")

	for _, message := range []string{"raise it", ""} {
		_, err = ask("blocks", message)
		w.fails(err, fault.RequestTimedOut, "a failed message blocks", "ValueError: it", "fail_calls")
	}
	const backlog = 12_000
	w.produce("blocks.in", append(slices.Repeat([]string{"x="}, backlog), "y=")...)
	w.counts("blocks", "y=1")
	w.eventually(func() string { return w.run("app describe blocks") }, "12002 messages for actors that are blocked")
	w.has(w.run("app ls"), "blocks: 1 actor is blocked")
	w.start("blocks", "v2", rawworker.Count)
	w.counts("blocks", "x=12002 y=1")
}

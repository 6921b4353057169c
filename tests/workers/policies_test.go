//go:build integration

package workers

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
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

// Goal: an emitted record that its topic rejects fails the application, and is written once when the topic takes it.
// Method: a topic whose size limit is below the record's key, and is then raised.
func TestRejectedOutput(t *testing.T) {
	w := newWorld(t)
	w.has(w.run("topic create small --config max.message.bytes=1024"), "exit: <nil>")
	w.start("a", "v1", rawworker.CountOrRaise)
	id := strings.Repeat("x", 1024)
	w.produce("a.in", id+"=emit small")
	w.state("a", app.Failed, "small")
	w.has(w.run("topic alter small --config max.message.bytes=100000"), "exit: <nil>")
	w.ok(w.client.ResumeApp(w.ctx, "a"))
	w.counts("a", id+"=1")
	w.has(w.read("small", 1), id)
}

package browser

import (
	"encoding/base64"
	"errors"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
)

var _ = addSights("workers", func(s *shop) { s.runFailingWorker() },
	sight{"app-workers", "apps/fraud/workers", func(b *tab) { b.sees(".failure pre", markup) }})

// runFailingWorker connects a worker with markup everywhere, which fails at a message. headers are pairs of gRPC metadata.
func (s *shop) runFailingWorker(headers ...string) *rawworker.Worker {
	ctx := metadata.AppendToOutgoingContext(s.t.Context(), headers...)
	w, err := rawworker.Connect(ctx, s.GRPCAddr(), rawworker.Registration("fraud", markup))
	check(s.t, err)
	w.Serve(rawworker.CountOrRaise)
	s.write("fraud.in", markup, "raise "+markup)
	return w
}

// Goal: a user sees a worker's cost and an exception, skips its record, and removes the application. Method: the keyboard.
func TestWorkers(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	worker := s.runFailingWorker()
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 404")
	b.visit("apps/fraud")
	b.sees(".problem", "1 actor is blocked")
	b.press("Show the failed messages")
	b.sees("[aria-label=Workers]", "64")
	b.sees(".failure pre", "ValueError: "+markup)
	b.lacks("#planted")
	d, err := s.DescribeApp(t.Context(), "fraud", false)
	check(t, err)
	b.press("Skip " + d.Workers.Failures[0].Place())
	b.press("Skip the record")
	b.sees(".failure .badge", "earlier")
	worker.Kill()
	b.sees(".problem", "no worker is connected")
	b.press("Remove")
	b.choose("States, timers and offsets", "Delete them for good")
	b.press("Remove the application")
	b.sees(".empty", "No application")
	if _, err := s.ResetApp(t.Context(), "fraud", false); !errors.Is(err, fault.UnknownApp) {
		t.Fatalf("state is left: %v", err)
	}
}

// Goal: a user who may only describe the application sees no record, and cannot remove it. Method: such a user.
func TestWorkersNeedACLs(t *testing.T) {
	const password = "a-long-password"
	browser := startBrowser(t)
	m := clustertest.Start(t, cluster.Config{
		HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0", Security: cluster.Security{AdminPassword: password},
	})
	(&shop{Member: m, t: t}).runFailingWorker("authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte("admin:"+password)))
	check(t, m.Client().SetPassword(t.Context(), "ann", password))
	check(t, m.Client().CreateRules(t.Context(), harness.Rules("ann", access.Topic, "fraud-", access.Describe)...))
	b := openTabAt(browser, t, "http://"+m.HTTPAddr()+"/", "http://ann:"+password+"@"+m.HTTPAddr()+"/")
	b.expect("status of 403")
	b.visit("apps/fraud/workers")
	b.sees(".failure", "users who may read the record")
	b.lacks("pre")
	b.press("Remove")
	b.press("Remove the application")
	b.sees("dialog .problem", "fraud-")
}

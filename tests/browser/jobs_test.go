package browser

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
)

var _ = addSights("jobs", func(s *shop) {
	s.runJob("packing", host.SASL{})
	for _, value := range append([]string{"tea", "skip", "skip", "retry"}, slices.Repeat([]string{"tea"}, 150)...) {
		s.write("packing.in", "ada", value)
	}
	s.runJob("invoicing", host.SASL{})
	s.failJob("invoicing")
},
	sight{"jobs", "apps", func(b *tab) { b.sees("td", "1 job instance") }},
	sight{"job-tasks", "apps/packing/tasks", func(b *tab) { b.sees(".reasons", "waits for its retry"); b.sees("td", markup) }},
	sight{"job-instances", "apps/packing/instances", func(b *tab) { b.sees("td", "127.0.0.1") }},
	sight{"job-failed", "apps/invoicing", func(b *tab) { b.sees(".problem", markup) }})

// runJob starts a job that counts NAME.in by key, and waits until it is listed. The values "skip", "retry" and "fail" are errors with
// markup in their text.
func (s *shop) runJob(name string, login host.SASL) {
	s.t.Helper()
	decisions := map[string]topology.Decision{"skip": topology.Skip, "retry": topology.RetryAfter(time.Hour), "fail": topology.Fail}
	validate := func(_ context.Context, r topology.Record[string, string]) (string, error) {
		if _, fails := decisions[r.Value]; fails {
			return "", errors.New("cannot pack " + markup)
		}
		return r.Value, nil
	}
	policy := func(_ context.Context, e *topology.RecordError) topology.Decision {
		return decisions[string(e.Record.Value)]
	}
	b, dir := topology.NewBuilder(name), s.t.TempDir()
	topology.TryMapValues(topology.From(b, topology.NewTopic(name+".in", serde.String, serde.String)), validate, topology.OnError(policy)).
		GroupByKey().Count(topology.KV("parcels", serde.String, serde.Int64)).ToStream().
		To(topology.NewTopic(name+".out", serde.String, serde.JSON[int64]()))
	topo, err := b.Build()
	check(s.t, err)
	s.topics(3, name+".in")
	s.beside(func(ctx context.Context) {
		s.t.Log("the job ends:", host.Run(ctx, host.Config{Address: s.KafkaAddr(), Dir: dir, SASL: login}, topo))
	})
	s.awaitJob(name, app.Running)
}

func (s *shop) failJob(name string) {
	s.write(name+".in", "ada", "fail")
	s.awaitJob(name, app.Failed)
}

func (s *shop) awaitJob(name, state string) {
	s.t.Helper()
	harness.Await(s.t, time.Minute, func() bool {
		d, _ := s.DescribeApp(s.t.Context(), name, false) // it has no state while it is unknown
		return d.State == state && len(d.Tasks) > 0
	}, "job %s to be %s", name, state)
}

// Goal: a user finds a job in the flow, follows a record through it, queries and pauses it, learns why it is slow, skips records while
// it runs and after it has failed, and removes it. Method: the keyboard.
func TestJob(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.runJob("packing", host.SASL{})
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 404", "status of 503") // requests for a job that is failing, or was just removed
	b.visit("topics/packing.in")
	b.press("Write a record")
	b.fill("Key", "ada")
	b.fill("Value", "tea")
	b.press("Follow it")
	b.press("Write")
	b.sees(".trace .through", "packing.out")
	b.visit("")
	b.sees(`a[href="#/apps/packing"]`, "3 tasks")
	b.lacks(`a[href="#/groups/packing"]`)
	b.visit("apps/packing/stores")
	b.press("Query")
	b.sees("tbody tr", "ada1")
	for _, step := range [][2]string{{"Pause", "paused"}, {"Resume", "running"}} {
		b.press(step[0])
		b.press(step[0])
		b.sees(".title", step[1])
	}

	s.write("packing.in", "ada", "retry")
	b.press("Tasks")
	b.sees(".reasons", "a failed record waits for its retry")
	b.sees(`[aria-label="Load of the tasks"]`, "retry (packing.in)")
	b.press("Skip packing.in/")
	b.sees("dialog", "packing-dead-letter")
	b.press("Skip the record")
	b.sees(`[aria-label="Last errors"]`, "skipped on request")

	s.failJob("packing")
	b.visit("health")
	b.sees(".findings", "packing")
	b.visit("apps/packing")
	b.sees("div.problem", markup)
	b.lacks("#planted")
	b.press("Skip packing.in/")
	b.press("Skip the record")
	b.sees("dialog", "Start the application again")
	b.press("Close")
	b.press("Forget")
	b.press("Forget the job")
	b.sees(".empty", "No application to show")
}

// Goal: a user sees only the jobs that the ACLs allow, and can neither read nor pause those. Method: describe on one of two jobs.
func TestJobNeedsACLs(t *testing.T) {
	const password = "a password of admin"
	browser := startBrowser(t)
	m := clustertest.Start(t, cluster.Config{
		HTTP: "127.0.0.1:0", Kafka: "127.0.0.1:0", Security: cluster.Security{AdminPassword: password},
	})
	for _, name := range []string{"packing", "payroll"} {
		(&shop{Member: m, t: t}).runJob(name, host.SASL{Mechanism: "SCRAM-SHA-256", User: "admin", Password: password})
	}
	check(t, m.Client().SetPassword(t.Context(), "ann", "password-of-ann"))
	check(t, m.Client().CreateRules(t.Context(), harness.Rules("ann", access.Topic, "packing-", access.Describe)...))
	b := openTabAt(browser, t, "http://"+m.HTTPAddr()+"/", "http://ann:password-of-ann@"+m.HTTPAddr()+"/")
	b.expect("status of 403")
	b.press("Applications")
	b.sees("td", "1 job instance")
	b.lacks(`a[href="#/apps/payroll"]`)
	b.visit("apps/payroll/tasks")
	b.sees(".problem", "payroll-")
	b.lacks("td")
	b.visit("apps/packing/stores")
	b.press("Query")
	b.sees(".problem", "packing-parcels-changelog")
	b.press("Pause")
	b.press("Pause")
	b.sees("dialog .problem", "alter")
}

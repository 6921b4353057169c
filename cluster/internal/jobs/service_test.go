package jobs

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/promise"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// Goal: neither a job nor a task is shown as running without a recent status, and a failure outlasts the coordinator. Method: instances
// fall silent, fail and stop, with failovers in between.
func TestStates(t *testing.T) {
	r := newRig(t)
	a, b := r.process("shop", 1), r.process("shop", 2)
	r.must(b.tell(b.running(1, "0_1")))
	for _, want := range []string{"running running running", "running running moving", "running running failed"} {
		r.must(a.tell(a.running(1, "0_0")))
		r.pass(0)
		r.wantShown("shop", want)
		r.pass(6 * time.Second)
	}
	r.must(a.tell(a.running(2, "0_0", "0_1")))
	r.wantShown("shop", "running running running")
	a.exchange(jobreport.Message{}, func(jobreport.Response) {})()
	r.wantShown("shop", "unknown moving moving")
	r.term++
	r.wantShown("shop", "unknown")
	r.pass(deadAfter + 1)
	r.wantShown("shop", "failed")

	r.must(a.tell(jobreport.Status{Ended: true, Failure: &app.Task{Task: "0_1", Error: "bad"}}))
	r.must(a.tell(a.running(3, "0_0"))) // was overtaken
	r.pass(0)
	r.term++
	r.wantShown("shop", "failed failed")
	r.pass(keptFailed)
	r.wantShown("shop", "unlisted")

	r.must(b.tell(b.running(4, "0_0", "0_1")))
	r.pass(0)
	r.must(b.tell(jobreport.Status{Ended: true}))
	r.pass(0)
	r.pass(0)
	if r.wantShown("shop", "unlisted"); len(r.jobs)+len(r.ofUser)+r.weight != 0 {
		t.Errorf("left in memory: %v, %v", r.jobs, r.ofUser)
	}
}

func getsOf(partitions ...record.Partition) (c jobreport.Command) {
	for _, p := range partitions {
		c.Gets = append(c.Gets, query.Get{Target: query.Target{App: "shop", Store: "rows"}, Partition: p})
	}
	return c
}

// Goal: an instance sees only the keys of its tasks, only with the changelog's ACL, and no other application's name. Method: two
// instances, of which one has only the group's ACL, and also polls under the id of the other.
func TestInstancesSeeOnlyTheirOwn(t *testing.T) {
	r := newRig(t)
	own, foreign := r.process("shop", 1), process{r, "guest", "shop", 2}
	r.must(errors.Join(own.tell(own.running(1, "0_0")), foreign.tell(foreign.running(1, "0_1"))))
	if err := (process{r, "guest", "shop", 1}).post(jobreport.Message{}); !errors.Is(err, fault.UnknownMember) {
		t.Errorf("a poll under another user's instance: %v", err)
	}
	if p := r.process("on-nodes", 1); p.tell(p.running(1)) == nil {
		t.Error("a job has the name of an application on the nodes")
	}
	own.serveOnce(func(c jobreport.Command) []byte {
		return r.encode(jobreport.Reply{Rows: make([]jobreport.Row, len(c.Gets))})
	})
	if got, err := r.execute(t.Context(), "shop", getsOf(0, 1, 0)); err != nil || len(got.Rows) != 2 || got.Rows[1].Index != 2 {
		t.Errorf("%+v, %v", got, err)
	}
	for _, p := range []process{own, foreign} {
		p.serveOnce(func(c jobreport.Command) []byte {
			if c.Trace == nil || c.Trace.Apps != nil {
				t.Errorf("instance %d gets %s", p.id, r.encode(c))
			}
			return []byte(`{"trace":{"app":"bank"}}`)
		})
	}
	if got, _ := r.execute(t.Context(), "shop", getsOf(1)); !errors.Is(jobreport.Err(got.Rows[0].Error), fault.PolicyViolation) {
		t.Errorf("without the ACL: %+v", got)
	}
	if got := r.Traces(t.Context(), trace.Request{Apps: []string{"bank", "shop"}}); len(got) != 2 || got[0].App != "shop" {
		t.Errorf("traces: %+v", got)
	}
}

// Goal: one user's jobs cannot take all room. Method: jobs, instances and tasks until they are rejected; then another user's job.
func TestLimits(t *testing.T) {
	for want, next := range map[int]func(r *rig, n int) error{
		maxJobsOfUser: func(r *rig, n int) error { return process{r, "greedy", fmt.Sprint("j", n), 1}.tell(jobreport.Status{}) },
		maxInstances - 1: func(r *rig, n int) error {
			r.must(r.process("greedy", 1).tell(jobreport.Status{}))
			return r.process("greedy", record.MemberID(n+2)).tell(jobreport.Status{})
		},
		maxWeightOfUser / (maxTasks * taskBytes): func(r *rig, n int) error {
			p := process{r, "greedy", fmt.Sprint("j", n), 1}
			s := p.running(1)
			s.Subs[0].Tasks = maxTasks
			return p.tell(s)
		},
	} {
		r := newRig(t)
		for n := range want {
			r.must(next(r, n))
		}
		if err := next(r, want); !errors.Is(err, fault.PolicyViolation) {
			t.Errorf("beyond %d: %v", want, err)
		}
		r.must(r.process("shop", 1).tell(jobreport.Status{}))
	}
}

// Goal: a job that reports but never replies holds a bounded number of requests until their deadlines, and nothing else. Method: fake time.
func TestSilentJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		p := r.process("shop", 1)
		r.must(p.tell(p.running(1, "0_0", "0_1")))
		r.pass(0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		errs := make(chan error, maxCalls+1)
		for range cap(errs) {
			go func() {
				_, err := r.execute(ctx, "shop", jobreport.Command{Draw: new("text")})
				errs <- err
			}()
		}
		if err := <-errs; !errors.Is(err, fault.TaskNotRunning) {
			t.Errorf("one too many: %v", err)
		}
		r.wantShown("shop", "running running running")
		for range maxCalls {
			if err := <-errs; !errors.Is(err, fault.RequestTimedOut) {
				t.Fatal(err)
			}
		}
		got, err := r.execute(t.Context(), "shop", jobreport.Command{Describe: &jobreport.Describe{}})
		if c := r.last("shop").instances[0].channel; err != nil || got.Description.Hosts[0].Error == "" || len(c.calls)+len(c.queued) > 0 {
			t.Errorf("%+v, %v; %d calls are left", got, err, len(c.calls))
		}
	})
}

// Goal: the live feed sees a steady rate, also of an instance that has counted much before. Method: 1,000 records a second, reported
// every 1.05 s and sampled every second.
func TestRatesAreSteady(t *testing.T) {
	r := newRig(t)
	p, last := r.process("shop", 1), int64(0)
	for ms := int64(0); ms < 30_000; ms += 50 {
		if s := p.running(1); ms%1050 == 0 {
			s.UptimeMs, s.Report.Inputs[0].Records = 1e6+ms, 1e6+ms
			r.must(p.tell(s))
		}
		if r.pass(50 * time.Millisecond); ms%1000 == 0 {
			now := r.Sample()[0].Inputs[0].Records
			if now-last > 1100 || ms > 2000 && now-last < 900 {
				t.Errorf("%d records in second %d", now-last, ms/1000)
			}
			last = now
		}
	}
}

// Goal: nodes read the entries and requests of other builds. Method: committed samples are decoded and encoded again.
func TestWireFormatStays(t *testing.T) {
	promise.KeepMessages(t, "testdata/promised_messages.txt", promise.JSON[entry]("job-entry"), promise.JSON[forwarded]("job-command"),
		promise.JSON[jobreport.Status]("job-status"), promise.JSON[jobreport.Reply]("job-reply"),
		promise.JSON[jobreport.Response]("job-response"), promise.JSON[listing](listRequest))
}

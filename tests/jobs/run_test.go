//go:build integration

package jobs

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/jobs/tally"
	"github.com/millstream-io/millstream/topology"
)

const (
	partitions = 3
	customers  = 12
	tick       = 50 * time.Millisecond // each customer orders once in this time
	session    = 6 * time.Second       // the shortest that servers allow by default
)

// run is one application of tests/jobs/tally with its input.
type run struct {
	*observer
	app    string
	exact  bool
	topo   *topology.Topology
	inputs []string // the topics that its tasks read

	program string // that start runs; empty: tests/jobs/job of this checkout

	begin time.Time // of event time
	sent  int64     // how many orders of each customer have been acknowledged
}

// newRun makes the topics of an application with a new name, and its customers.
func newRun(t *testing.T, address string, exact bool) *run {
	t.Helper()
	r := &run{observer: look(t, address), app: fmt.Sprintf("tally%08x", rand.Uint32()), exact: exact}
	r.begin = time.Now().Add(-time.Minute).Truncate(tally.Window)
	var err error
	r.topo, err = tally.Build(r.app, exact, func() {})
	ok(t, err)
	g := r.topo.Graph()
	for _, sub := range g.Subs {
		r.inputs = append(r.inputs, sub.SourceTopics()...)
	}
	r.create(partitions, append(g.SourceTopics(), g.SinkTopics()...)...)
	var names []*kgo.Record
	for c := range customers {
		names = append(names, &kgo.Record{
			Topic: r.app + tally.Customers, Key: []byte(customer(c)), Value: []byte("a name"), Timestamp: r.begin.Add(-time.Second),
		})
	}
	ok(t, r.client.ProduceSync(r.ctx, names...).FirstErr())
	return r
}

func customer(n int) string { return fmt.Sprint("customer", n) }

func (r *run) timeOf(order int64) time.Time { return r.begin.Add(time.Duration(order) * tick) }

// send writes n orders of each customer, with their payments.
func (r *run) send(n int64) error {
	var records []*kgo.Record
	for order := r.sent; order < r.sent+n; order++ {
		value, err := serde.Int64.Append(nil, serde.Info{}, order)
		if err != nil {
			return err
		}
		for c := range customers {
			for _, topic := range []string{tally.Orders, tally.Payments} {
				records = append(records, &kgo.Record{Topic: r.app + topic, Key: []byte(customer(c)), Value: value, Timestamp: r.timeOf(order)})
			}
		}
	}
	r.sent += n
	return r.client.ProduceSync(r.ctx, records...).FirstErr()
}

// feed sends steadily until it is stopped, or the test ends.
func (r *run) feed() (stop func()) {
	stopped := make(chan struct{})
	var feeding sync.WaitGroup
	feeding.Go(func() {
		clock := time.NewTicker(tick)
		defer clock.Stop()
		for {
			select {
			case <-stopped:
				return
			case <-clock.C:
			}
			if err := r.send(1); err != nil {
				r.t.Errorf("feed: %v", err)
				return
			}
		}
	})
	stop = sync.OnceFunc(func() { close(stopped); feeding.Wait() })
	r.t.Cleanup(stop)
	return stop
}

// awaitProgress waits until every task has committed something that is not in its input yet. The feed must be running.
func (r *run) awaitProgress() {
	r.t.Helper()
	want := r.ends(r.app+tally.Orders, r.topo.Graph().Repartitions[0].Topic)
	for p := range want {
		want[p] += 2 // one may be the marker of a transaction
	}
	r.awaitCommitted(r.app, want)
}

// awaitDone waits until all input is committed. The feed must be stopped.
func (r *run) awaitDone() {
	r.t.Helper()
	r.awaitQuiet(r.app, r.inputs...)
}

// awaitMembers waits until the group is stable with n group members.
func (r *run) awaitMembers(n int) {
	r.t.Helper()
	harness.Await(r.t, limit, func() bool {
		<-time.After(tick) // the server is spared
		groups, err := r.admin.DescribeGroups(r.ctx, r.app)
		return err == nil && groups[r.app].State == "Stable" && len(groups[r.app].Members) == n
	}, "%d members of %s", n, r.app)
}

// awaitRows waits until queries return every order. Rows reach their databases a moment after their commit.
func (r *run) awaitRows(q topology.Querier) {
	r.t.Helper()
	harness.Await(r.t, limit, func() bool {
		right := 0
		for row, err := range topology.Scan(r.t.Context(), q, r.app, tally.Counted, topology.WaitRunning()) {
			if ok(r.t, err); row.Value == (tally.Progress{Orders: r.sent}) {
				right++
			}
		}
		return right == customers
	}, "queries to tell %d orders of each customer", r.sent)
}

// routine are the lines of a job's log that explain no failure.
var routine = regexp.MustCompile(`(?m)^(working|.*"store (is )?restored".*)\n`)

// job is a process that runs the application.
type job struct {
	*harness.Server
	t   *testing.T
	dir string
}

// start runs the program, and does not wait. Its log is shown if the test fails.
func (r *run) start(dir string, options ...string) job {
	r.t.Helper()
	if r.program != "" {
		return r.startProgram(r.program, dir, options...)
	}
	path, err := jobProgram()
	ok(r.t, err)
	return r.startProgram(path, dir, options...)
}

func (r *run) startProgram(path, dir string, options ...string) job {
	r.t.Helper()
	cmd := exec.Command(path, append(options, "-address", r.address, "-app", r.app, "-dir", dir,
		"-session", session.String(), fmt.Sprint("-exact=", r.exact))...)
	_, err := cmd.StdinPipe() // open for as long as both processes live
	ok(r.t, err)
	j := job{harness.LaunchProgram(r.t, cmd), r.t, dir}
	r.t.Cleanup(func() {
		if r.t.Failed() {
			r.t.Logf("process %d on %s:\n%s", j.Pid(), filepath.Base(dir), routine.ReplaceAllString(j.Log(), ""))
		}
	})
	return j
}

// worked is how often it has said that it processes records.
func (j job) worked() int { return strings.Count("\n"+j.Log(), "\nworking") }

// awaitWork waits until it has said so more often than that.
func (j job) awaitWork(times int) {
	j.t.Helper()
	harness.Await(j.t, limit, func() bool { return j.worked() > times || !j.Running() }, "process %d to work", j.Pid())
	if !j.Running() {
		j.t.Fatalf("process %d has ended with status %d", j.Pid(), j.End())
	}
}

// stop ends it cleanly.
func (j job) stop() {
	j.t.Helper()
	if j.Stop(); j.End() != 0 {
		j.t.Fatalf("process %d has ended with status %d", j.Pid(), j.End())
	}
}

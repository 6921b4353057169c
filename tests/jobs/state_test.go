//go:build integration

package jobs

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/tests/jobs/tally"
	"github.com/millstream-io/millstream/tests/stateful"
	"github.com/millstream-io/millstream/topology"
)

var (
	kills  = flag.Int("kills", 2, "how often one of two programs is killed under load; a merge is tested with 10")
	margin = flag.Duration("margin", 10*time.Second,
		"how long after the session time-out all tasks commit again, in the median: for a heartbeat, the restore, and a busy machine")
)

// Goal: a program gives the results that follow from its input, continues where it was stopped with or without its rows, and
// repeats nothing after a clean stop. Method: three incarnations with input for each, the last on an empty folder, and then a
// host in this process that is asked for its rows. The verifier also gets corrupted evidence.
func TestStopAndGoOn(t *testing.T) {
	onBothBothWays(t, func(t *testing.T, address string, exact bool) {
		r, kept := newRun(t, address, exact), t.TempDir()
		var e evidence
		for _, dir := range []string{kept, kept, t.TempDir()} {
			ok(t, r.send(30))
			j := r.start(dir)
			r.awaitDone()
			j.stop()
			e = r.gather(dir)
			verdict(t, "after a stop", r.verify(e, true))
		}
		r.checkVerifier(e)

		h, stop := runHere(t, host.Config{Address: address, Dir: t.TempDir()}, r.topo)
		ok(t, r.send(1))
		r.awaitDone()
		r.awaitRows(h)
		stop()
	})
}

// Goal: when one of two programs is killed the other one continues with its tasks within the session time-out and a margin, no
// input is lost or counted twice, and rows are the replay of changelogs. Method: steady input; the programs are killed in turn at
// random times and restarted, every third time without their rows. What each kill left is compared with the changelogs up to its
// marks.
func TestKillOneOfTwo(t *testing.T) {
	takesLong(t)
	t.Parallel()
	onBothBothWays(t, func(t *testing.T, address string, exact bool) {
		r := newRun(t, address, exact)
		stop := r.feed()
		two := [2]job{r.start(t.TempDir()), r.start(t.TempDir())}
		var left []stateful.Database
		var pauses []time.Duration
		for round := range *kills {
			r.awaitShared(two[:]...)
			<-time.After(rand.N(200 * time.Millisecond)) // anywhere in a commit
			victim := two[round%2]
			victim.Kill()
			pauses = append(pauses, r.awaitTakeOver())
			left = append(left, stateful.Left(t, victim.dir)...)
			if round%3 == 2 {
				ok(t, os.RemoveAll(stateful.StateDir(victim.dir)))
			}
			two[round%2] = r.start(victim.dir)
		}
		t.Logf("all tasks committed again %v after the kills; the session is %s", pauses, session)
		ok(t, timely(pauses))
		e := r.finish(stop, two[0], two[1])
		verdict(t, "what the kills left", stateful.Compare(left, e.logs, false))
		if !slices.ContainsFunc(left, func(db stateful.Database) bool { return len(db.Rows) > 0 }) {
			t.Error("no kill left a row to compare")
		}
	})
}

// awaitShared waits until just these jobs are group members, each of them works, and all tasks commit.
func (r *run) awaitShared(jobs ...job) {
	r.t.Helper()
	r.awaitMembers(len(jobs))
	for _, j := range jobs {
		j.awaitWork(j.worked())
	}
	r.awaitProgress()
}

// awaitTakeOver is called when a program has fallen silent. It returns how long it takes until all tasks commit again.
func (r *run) awaitTakeOver() time.Duration {
	r.t.Helper()
	begin := time.Now()
	r.awaitMembers(1)
	r.awaitProgress()
	return time.Since(begin).Round(100 * time.Millisecond)
}

// transactionTimeout is that of an application with ExactlyOnce: the next longer wait after the session.
const transactionTimeout = 30 * time.Second

// timely checks how long tasks stalled. A single pause may be the machine's, a JVM that is cold for example. But most have to be
// the session's, and none may be a wait for the transaction that the lost program has left open.
func timely(pauses []time.Duration) error {
	sorted := slices.Sorted(slices.Values(pauses))
	if median, longest := sorted[(len(sorted)-1)/2], sorted[len(sorted)-1]; median > session+*margin || longest >= transactionTimeout {
		return fmt.Errorf("the other program went on after %v, with a session of %s and a margin of %s", pauses, session, *margin)
	}
	return nil
}

// Goal: the check of pauses finds a slow take-over. Method: one of each kind, and one that is only the machine's.
func TestTimelyControl(t *testing.T) {
	slow := session + *margin + time.Millisecond
	for _, pauses := range [][]time.Duration{{session, slow, slow}, {session, session, transactionTimeout}} {
		if timely(pauses) == nil {
			t.Errorf("%v pass", pauses)
		}
	}
	ok(t, timely([]time.Duration{session + time.Second, session, transactionTimeout - time.Second}))
}

// finish lets one of two programs leave cleanly and the other do the rest, and verifies all of it.
func (r *run) finish(stopFeeding func(), leaves, stays job) evidence {
	r.t.Helper()
	r.awaitShared(leaves, stays)
	leaves.stop()
	r.awaitShared(stays)
	stopFeeding()
	r.awaitDone()
	stays.stop()
	e := r.gather(stays.dir)
	verdict(r.t, "in the end", r.verify(e, r.exact))
	r.t.Logf("%d orders, %d outputs of them", r.sent*customers, len(e.records(r.app+tally.Seen)))
	return e
}

// Goal: an application moves out of a node into a process and back with its topics, offsets and stores, and never runs in both.
// Method: input for each of three incarnations; during each, an instance of the other kind starts and must be rejected.
func TestMoveOutOfAMember(t *testing.T) {
	takesLong(t) // a program asks for some seconds before it gives up
	t.Parallel()
	for name, exact := range map[string]bool{"default": false, "exact": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			data := t.TempDir()
			m := clustertest.Start(t, cluster.Config{DataDir: data, Kafka: "127.0.0.1:0"})
			r := newRun(t, m.KafkaAddr(), exact)
			life := func() { ok(t, r.send(30)); r.awaitDone() }

			stop := background(t, func(ctx context.Context) error { return m.Run(ctx, r.topo) })
			life()
			if j := r.start(t.TempDir()); j.End() != 1 || j.worked() > 0 || !strings.Contains(j.Log(), "a node of the cluster runs") {
				t.Fatalf("a program beside the node has ended with status %d", j.End())
			}
			life()
			stop()
			topics := r.topics()

			j := r.start(t.TempDir())
			life()
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			if err := m.Run(ctx, r.topo); !strings.Contains(fmt.Sprint(err), "runs in processes of its own") {
				t.Fatalf("the node beside a program: %v", err)
			}
			life()
			j.stop()
			verdict(t, "moved out", r.verify(r.gather(j.dir), true))

			stop = background(t, func(ctx context.Context) error { return m.Run(ctx, r.topo) })
			life()
			r.awaitRows(m)
			stop()
			e := r.gather(j.dir)
			verdict(t, "moved back", slices.Concat(r.verifyResults(e), r.verifyOutputs(e, true)))
			if now := r.topics(); !maps.Equal(now, topics) {
				t.Errorf("the topics were %v and are %v", topics, now)
			}
		})
	}
}

// topics are all that the server has, with their ids.
func (r *run) topics() map[string]string {
	r.t.Helper()
	all, err := r.admin.ListTopics(r.ctx)
	ok(r.t, err, all.Error())
	ids := map[string]string{}
	for name, topic := range all {
		ids[name] = topic.ID.String()
	}
	return ids
}

// background runs f until stop, which wants it to end without an error.
func background(t *testing.T, f func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := f(ctx); err != nil {
			t.Errorf("the run has ended: %v", err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// runHere runs a topology on a host in this process.
func runHere(t *testing.T, c host.Config, topo *topology.Topology) (h *host.Host, stop func()) {
	t.Helper()
	c.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	h, err := host.Open(t.Context(), c)
	ok(t, err)
	return h, background(t, func(ctx context.Context) error {
		err := h.Run(ctx, topo)
		if closeErr := h.Close(); err == nil {
			err = closeErr
		}
		return err
	})
}

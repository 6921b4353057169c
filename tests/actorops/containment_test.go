//go:build integration

package actorops

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

var waiting = flag.Int("waiting", 50_000, "messages that wait for blocked actors")

const (
	blockedActors = 100
	callers       = 8
)

// sequence counts numbered messages. Misplaced are those that did not have the next number.
type sequence struct{ Next, Misplaced int }

var sequences = actor.NewType[sequence, string, int]("sequences")

// sequenceTopology has a bug, unless it is fixed: the first message of an input panics. A call "fail" fails in both versions.
func (n node) sequenceTopology(fixed bool, opts ...actor.Option) *topology.Topology {
	b := topology.NewBuilder("app")
	actor.Define(b, sequences, func(ctx *actor.Context[sequence, string, int], m string) error {
		if number, _ := strconv.Atoi(m); number != ctx.State.Next {
			ctx.State.Misplaced++
		}
		ctx.State.Next++
		ctx.Reply(ctx.State.Next)
		switch {
		case m == "fail":
			return errors.New("unknown sensor")
		case !fixed && !ctx.FromClient():
			panic("a bug")
		}
		return nil
	}, append(opts, actor.FailCalls(), actor.BlockOnError())...).Feed(topology.From(b, topology.NewTopic("in", serde.String, serde.String)))
	topo, err := b.Build()
	n.ok(err)
	return topo
}

// load keeps calling actors of its own, and a tenth of its calls fail.
type load struct {
	stop func()

	mu        sync.Mutex
	latencies []time.Duration
	counts    [callers]int
}

func (n node) startLoad() *load {
	ctx, cancel := context.WithCancel(n.ctx)
	l, running := &load{}, new(sync.WaitGroup)
	for c := range callers {
		running.Go(func() {
			for i := 0; ctx.Err() == nil && !n.t.Failed(); i++ {
				l.call(n, c, i%10 == 9)
			}
		})
	}
	l.stop = sync.OnceFunc(func() { cancel(); running.Wait() })
	n.t.Cleanup(l.stop)
	return l
}

func (l *load) call(n node, caller int, fails bool) {
	m, began, id := strconv.Itoa(l.counts[caller]), time.Now(), actor.RequestID(call.NewRequestID())
	if fails {
		m = "fail"
	}
	reply, err := actor.Call(n.ctx, n, "app", sequences, fmt.Sprint("caller", caller), m, id, actor.WaitRunning())
	for errors.Is(err, fault.RequestTimedOut) && n.ctx.Err() == nil && !call.IsBlocked(err) { // between the versions
		reply, err = actor.Call(n.ctx, n, "app", sequences, fmt.Sprint("caller", caller), m, id, actor.WaitRunning())
	}
	switch {
	case fails && errors.Is(err, fault.ActorFailed):
	case !fails && err == nil && reply == l.counts[caller]+1:
		l.counts[caller]++
	default:
		n.t.Errorf("call %q of caller %d: %d, %v", m, caller, reply, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latencies = append(l.latencies, time.Since(began))
}

// take returns the sorted latencies since it was last called.
func (l *load) take() []time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	seen := l.latencies
	l.latencies = nil
	slices.Sort(seen)
	return seen
}

// measure waits for more calls, and summarizes them.
func (l *load) measure(n node) string {
	calls := max(1000, *waiting/100)
	l.take()
	harness.Await(n.t, limit, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.latencies) >= calls || n.t.Failed()
	}, "%d calls", calls)
	return summary(l.take())
}

func summary(sorted []time.Duration) string {
	if len(sorted) == 0 {
		return "no calls"
	}
	return fmt.Sprintf("p99 %s and at most %s of %d calls", sorted[len(sorted)*99/100], sorted[len(sorted)-1], len(sorted))
}

func (n node) awaitWaiting(actors, messages int) {
	n.t.Helper()
	harness.Await(n.t, 5*limit, func() bool {
		d, err := n.Client().DescribeApp(n.ctx, "app", false)
		var blocked, waits int64
		for _, t := range d.Tasks {
			if blocked, waits = blocked+t.BlockedActors, waits+t.WaitingMessages; t.State != app.TaskRunning {
				return false
			}
		}
		isFailed := d.State == app.Failed
		return err == nil && len(d.Tasks) > 0 && blocked == int64(actors) && waits == int64(messages) && isFailed == (actors > 0)
	}, "%d blocked actors with %d messages", actors, messages)
}

func heapMiB() uint64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc >> 20
}

// Goal: beside failing calls and blocked actors with a large backlog, all other actors stay exact and served, and a fixed version handles
// each waiting message once, in order. Method: numbered messages. The latencies and the heap are logged.
func TestBlockedActorsUnderLoad(t *testing.T) {
	for name, opts := range map[string][]actor.Option{"inline": nil, "concurrent": {actor.Concurrent(16)}} {
		t.Run(name, func(t *testing.T) {
			n := startFor(t, 10*limit)
			stop := n.run(n.sequenceTopology(false, opts...))
			l, each := n.startLoad(), *waiting/blockedActors
			t.Logf("no blocked actor: %s, heap %d MiB", l.measure(n), heapMiB())
			for number := range each {
				for id := range blockedActors {
					r := client.Record{Topic: "in", Key: fmt.Append(nil, "device", id), Value: strconv.AppendInt(nil, int64(number), 10)}
					n.Client().ProduceAsync(n.ctx, r, func(client.Delivery) {}) // the counts show a lost one
				}
				if sent := number + 1; sent == each/2 || sent == each {
					n.awaitWaiting(blockedActors, sent*blockedActors)
					t.Logf("while they arrive: %s", summary(l.take()))
					t.Logf("%d waiting: %s, heap %d MiB", sent*blockedActors, l.measure(n), heapMiB())
				}
			}
			_, err := actor.Call(n.ctx, n, "app", sequences, "device0", strconv.Itoa(each))
			if !call.IsBlocked(err) || !strings.Contains(err.Error(), "panic: a bug") {
				t.Fatalf("call of a blocked actor: %v", err)
			}

			stop()
			began := time.Now()
			n.run(n.sequenceTopology(true, opts...))
			n.awaitWaiting(0, 0)
			t.Logf("caught up in %s: %s", time.Since(began), summary(l.take()))
			l.stop()
			n.wantSequence("device0", each+1)
			for id := 1; id < blockedActors; id++ {
				n.wantSequence(fmt.Sprint("device", id), each)
			}
			for c, count := range l.counts {
				n.wantSequence(fmt.Sprint("caller", c), count)
			}
		})
	}
}

func (n node) wantSequence(id string, next int) {
	n.t.Helper()
	got, _, err := actor.State(n.ctx, n, "app", sequences, id)
	if n.ok(err); got != (sequence{Next: next}) {
		n.t.Errorf("%s has %+v after %d messages", id, got, next)
	}
}

// Goal: a call whose emit its topic rejects has no effect, and is no crash of its task. Method: a topic with a small size limit.
func TestRejectedEmit(t *testing.T) {
	n := start(t)
	ledger := topology.NewTopic("ledger", serde.String, serde.String)
	_, err := n.Client().CreateTopic(n.ctx, client.NewTopic{Name: ledger.Name, Configs: map[string]string{"max.message.bytes": "2000"}})
	n.ok(err)
	b := topology.NewBuilder("app")
	actor.Define(b, notes, func(ctx *actor.Context[string, string, string], m string) error {
		actor.Emit(ctx, ledger, ctx.ID(), m)
		return note(ctx, m)
	}, actor.Emits(ledger), actor.FailCalls())
	topo, err := b.Build()
	n.ok(err)
	n.run(topo)
	for i, want := range []string{"a", "aa", "aaa"} {
		if got := n.call("ada", "a"); got != want {
			t.Fatalf("the state is %q, not %q", got, want)
		}
		if _, err := actor.Call(n.ctx, n, "app", notes, "ada", strings.Repeat("x", 4000-i)); !errors.Is(err, fault.ActorFailed) {
			t.Fatalf("the call with a large emit: %v", err)
		}
	}
	d, err := n.Client().DescribeApp(n.ctx, "app", false)
	if n.ok(err); d.State != app.Running || slices.ContainsFunc(d.Tasks, func(t app.TaskDetail) bool { return t.Restarts > 0 }) {
		t.Errorf("%+v", d)
	}
}

package stream

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// bench is one stream with an empty log, whose fetches end only when they are cancelled. What it does with records is tested in
// the core, and with a whole node.
type bench struct {
	ref      actors.Ref
	stopped  chan struct{}
	settings atomic.Pointer[config.Stream]
	fenced   atomic.Bool
	broken   atomic.Bool // a save panics

	clocked, fetches, queues atomic.Int64
}

func (b *bench) ports(actors.Identity) Ports {
	return Ports{
		Name:     "t/0",
		Settings: func() stream.Settings { return stream.Settings{Stream: b.settings.Load(), MaxBatchBytes: 1 << 20} },
		View:     func() stream.View { return stream.View{Leads: true} },
		Load:     func(_ time.Time, done func([]state.StateRow, error)) { done(nil, nil) },
		Count:    func(n stream.Counts) { b.queues.Add(int64(n.Queues)) },
		Append:   func(_ []byte, _ *record.Offset, _ time.Time, done func(record.Offset, error)) { done(0, nil) },
		Fetch: func(_ stream.Fetch, _ time.Time, done func([][]byte, error)) func() {
			b.fetches.Add(1)
			return sync.OnceFunc(func() { b.fetches.Add(-1); done(nil, nil) })
		},
		Save: func(_ stream.Save, _ time.Time, done func(error)) {
			if b.broken.Load() {
				panic("a bug")
			}
			if b.fenced.Load() {
				done(fault.New(fault.FencedLeaderEpoch, "a newer life has begun"))
			} else {
				done(nil)
			}
		},
	}
}

// withBench also checks that the incarnation leaves no fetch waiting, and no queue in the metrics.
func withBench(t *testing.T, f func(t *testing.T, b *bench)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{stopped: make(chan struct{}, 1)}
		system := actors.New(actors.Options{
			OnUnknown: func(_ actors.Identity, m any) { t.Errorf("unknown %T", m) },
			OnStopped: func(actors.Identity, error) { b.stopped <- struct{}{} },
			Now:       func() time.Time { b.clocked.Add(1); return time.Now() },
		})
		workers := pool.New(pool.Options{Size: 2})
		t.Cleanup(workers.Close)
		system.Register(Kind(b.ports, workers.Submit, supervise.Replica()))
		var err error
		if b.ref, err = system.Activate(KindName, "t/0", 1); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		f(t, b)
		system.Close()
		workers.Close()
		if b.fetches.Load() != 0 || b.queues.Load() != 0 {
			t.Errorf("%d fetches and %d queues are left", b.fetches.Load(), b.queues.Load())
		}
	})
}

// ask returns a channel that takes the answer or the error.
func (b *bench) ask(body any, ticket uint64) <-chan any {
	answer, deadline := make(chan any, 1), time.Now().Add(time.Hour)
	b.ref.Ask(deadline, Request{Body: body, Deadline: deadline, Ticket: ticket}, func(m any, err error) {
		if err != nil {
			m = err
		}
		answer <- m
	})
	return answer
}

// ends reports whether the incarnation ends within a time.
func (b *bench) ends(within time.Duration) bool {
	select {
	case <-b.stopped:
		return true
	case <-time.After(within):
		return false
	}
}

// Goal: 10,000 idle queues cause no Step, and do not keep their stream awake. Method: every Step reads the system's clock.
func TestIdleQueues(t *testing.T) {
	withBench(t, func(t *testing.T, b *bench) {
		var last <-chan any
		for i := range 10_000 {
			last = b.ask(stream.PutQueue{Name: fmt.Sprintf("q%05d", i)}, 0)
		}
		<-last
		synctest.Wait()
		before := b.clocked.Load()
		if b.ends(IdleFor-time.Second) || b.clocked.Load() != before || b.queues.Load() != 10_000 {
			t.Errorf("%d queues have read the clock %d times", b.queues.Load(), b.clocked.Load()-before)
		}
		if !b.ends(2 * time.Second) {
			t.Error("it does not sleep")
		}
	})
}

// Goal: a stream stays awake while it has something to watch, and sleeps afterwards. Method: each reason, and its end.
func TestStaysAwake(t *testing.T) {
	configure := func(s *config.Stream) func(*bench) {
		return func(b *bench) { b.settings.Store(s); b.ref.Tell(Reconfigured{}) }
	}
	for name, c := range map[string]struct{ begin, end func(*bench) }{
		"tended": {configure(&config.Stream{MaxRecords: 1}), configure(nil)},
		"transient queue": {
			func(b *bench) { b.ask(stream.PutQueue{Name: "q", Config: queue.Config{Transient: true}}, 0) },
			func(b *bench) { b.ask(stream.DeleteQueue{Name: "q"}, 0) },
		},
		"take": {
			func(b *bench) {
				b.ask(stream.PutQueue{Name: "q"}, 0)
				b.ask(stream.Take{Name: "q", Wait: time.Hour}, 7)
			},
			func(b *bench) { b.ref.Tell(GiveUp{Ticket: 7}) },
		},
	} {
		withBench(t, func(t *testing.T, b *bench) {
			if c.begin(b); b.ends(3 * IdleFor) {
				t.Fatalf("%s: it sleeps", name)
			}
			if c.end(b); !b.ends(IdleFor + time.Second) {
				t.Errorf("%s: it stays", name)
			}
		})
	}
}

// Goal: a request finds the settings of its moment. Method: they change, and nobody says so.
func TestFreshSettings(t *testing.T) {
	withBench(t, func(t *testing.T, b *bench) {
		b.settings.Store(&config.Stream{Sealed: true})
		answer := <-b.ask(stream.Publish{Records: make([]stream.Proposal, 1)}, 0)
		if p, ok := answer.(stream.Published); !ok || p.Receipts[0].Verdict != stream.Sealed {
			t.Error(answer)
		}
	})
}

// Goal: when an incarnation cannot go on, whoever waits is told at once to ask again. Method: its term is over; its save is
// fenced.
func TestEnds(t *testing.T) {
	for name, cause := range map[string]func(*bench){
		"over":   func(b *bench) { b.ref.Tell(Over{}) },
		"fenced": func(b *bench) { b.fenced.Store(true); b.ask(stream.Settle{Name: "q", Durable: true}, 0) },
	} {
		withBench(t, func(t *testing.T, b *bench) {
			<-b.ask(stream.PutQueue{Name: "q"}, 0)
			begin, waiting := time.Now(), b.ask(stream.Take{Name: "q", Wait: time.Minute}, 0)
			cause(b)
			if err, _ := (<-waiting).(error); !fault.CodeOf(err).Retryable() || time.Since(begin) > 0 || !b.ends(time.Second) {
				t.Errorf("%s: after %v: %v", name, time.Since(begin), err)
			}
		})
	}
}

// bug is an error that makes whoever looks into it panic.
type bug struct{ error }

func (bug) Unwrap() error { panic("a bug") }

// Goal: an incarnation that crashes leaves no fetch behind, and no queue in the metrics. Method: a panic in a Step, and one in a
// port.
func TestCrashes(t *testing.T) {
	for name, cause := range map[string]func(*bench){
		"step": func(b *bench) { b.ref.Tell(stream.Saved{Err: bug{fault.Closing}}) },
		"port": func(b *bench) { b.broken.Store(true); b.ask(stream.PutQueue{Name: "other"}, 0) },
	} {
		withBench(t, func(t *testing.T, b *bench) {
			<-b.ask(stream.PutQueue{Name: "q"}, 0)
			cause(b)
			if synctest.Wait(); b.fetches.Load() != 0 || b.queues.Load() != 0 {
				t.Errorf("%s: %d fetches and %d queues are left", name, b.fetches.Load(), b.queues.Load())
			}
		})
	}
}

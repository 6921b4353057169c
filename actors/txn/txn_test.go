package txn

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// bench is one coordinator whose row comes when the test says so. What it does with a row is tested with a whole node.
type bench struct {
	ref     actors.Ref
	load    func(Stored, error)
	stopped chan error
}

func withBench(t *testing.T, appended error, f func(t *testing.T, b *bench)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{stopped: make(chan error, 1)}
		system := actors.New(actors.Options{
			OnUnknown: func(_ actors.Identity, m any) { t.Errorf("unknown %T", m) },
			OnStopped: func(_ actors.Identity, err error) { b.stopped <- err },
		})
		defer system.Close()
		system.Register(Kind(func(actors.Identity) Ports {
			return Ports{
				Settings: txn.DefaultSettings(), Open: func(int64) {}, Ahead: func(time.Time) time.Duration { return 0 },
				Load:     func(_ time.Time, done func(Stored, error)) { b.load = done },
				Append:   func(_ []byte, _ time.Time, done func(error)) { done(appended) },
				Allocate: func(_ time.Time, done func(record.ProducerID, error)) { done(7, nil) },
			}
		}, supervise.Replica()))
		var err error
		if b.ref, err = system.Activate(KindName, "x", 1); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		f(t, b)
	})
}

// init asks for the id; the channel takes the rejection, or nil.
func (b *bench) init() <-chan error {
	answer := make(chan error, 1)
	b.ref.Ask(time.Now().Add(time.Minute), txn.Init{Has: txn.Producer{ID: record.NoProducer}, Timeout: time.Second}, func(m any, err error) {
		if r, ok := m.(txn.Reply); ok {
			err = r.Err
		}
		answer <- err
	})
	return answer
}

var absent = Stored{Row: txn.Row{ID: "x", State: txn.Dead}}

// Goal: requests wait for the row, up to a limit, and all of them are answered then. Method: one more than may wait.
func TestEarlyRequests(t *testing.T) {
	withBench(t, nil, func(t *testing.T, b *bench) {
		var waiting []<-chan error
		for range MaxEarly {
			waiting = append(waiting, b.init())
		}
		if err := <-b.init(); fault.CodeOf(err) != fault.CoordinatorNotAvailable {
			t.Errorf("one more: %v", err)
		}
		b.load(absent, nil)
		for _, answer := range waiting {
			if err := <-answer; err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Goal: a coordinator that cannot go on ends, says whether it meant to, and whoever waits is told at once to ask again.
// Method: its term is over; its row cannot be read; the log rejects its term.
func TestEnds(t *testing.T) {
	for name, c := range map[string]struct {
		cause func(*bench)
		want  fault.Code
	}{
		"over":    {func(b *bench) { b.ref.Tell(Over{}) }, fault.None},
		"no row":  {func(b *bench) { b.load(Stored{}, fault.New(fault.RequestTimedOut, "slow")) }, fault.CoordinatorNotAvailable},
		"deposed": {func(b *bench) { b.load(absent, nil) }, fault.NotCoordinator},
	} {
		withBench(t, fault.New(fault.FencedLeaderEpoch, "the term is over"), func(t *testing.T, b *bench) {
			begin, waiting := time.Now(), b.init()
			c.cause(b)
			if err := <-waiting; err == nil || !fault.CodeOf(err).Retryable() || time.Since(begin) > 0 {
				t.Errorf("%s: after %v: %v", name, time.Since(begin), err)
			}
			if err := <-b.stopped; fault.CodeOf(err) != c.want {
				t.Errorf("%s: it ended with %v", name, err)
			}
		})
	}
}

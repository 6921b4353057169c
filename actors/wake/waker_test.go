package wake

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/proto/fault"
)

// wakes is what a waker works with, and what it has done.
type wakes struct {
	groups  []string
	silent  int          // how many times the log does not answer
	room    atomic.Int64 // how many groups may live
	woken   []string
	count   atomic.Int64 // guards woken, which the test reads while more may come
	refused []int        // how many waited at each rejection that was told
}

func (k *wakes) ports(actors.Identity) WakerPorts {
	return WakerPorts{
		Find: func(_ time.Time, done func([]string, error)) {
			if k.silent > 0 {
				k.silent--
				done(nil, fault.New(fault.RequestTimedOut, "slow"))
				return
			}
			done(slices.Clone(k.groups), nil)
		},
		Wake: func(name string) error {
			if len(k.woken) >= int(k.room.Load()) {
				return fault.New(fault.ThrottlingQuotaExceeded, "full")
			}
			k.woken = append(k.woken, name)
			k.count.Add(1)
			return nil
		},
		Refused: func(waiting int, _ error) { k.refused = append(k.refused, waiting) },
	}
}

// Goal: every group is woken once, after a retry if the activation limit was reached; AwaitAwake does not wait for those retries,
// but does wait for an unresponsive log. Method: fake time; more groups than are woken at once, and a limit that grows.
func TestWaker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const room = wakeAtOnce + 10
		k := &wakes{silent: 2}
		k.room.Store(room)
		for i := range 2*wakeAtOnce + 1 {
			k.groups = append(k.groups, fmt.Sprint("g", i))
		}
		system := actors.New(actors.Options{OnUnknown: func(_ actors.Identity, m any) { t.Errorf("unknown %T", m) }})
		defer system.Close()
		system.Register(Waker("waker", k.ports, supervise.Task()))
		begin := time.Now()
		ref, err := system.Activate("waker", "7", 3)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			awake := make(chan error, 1)
			ref.Ask(begin.Add(time.Minute), AwaitAwake{}, func(_ any, err error) { awake <- err })
			if err, took := <-awake, time.Since(begin); err != nil || took != 2*wakePause || len(k.woken) != room {
				t.Fatalf("after %s: %d are awake, %v", took, len(k.woken), err)
			}
		}
		synctest.Wait()
		k.room.Store(int64(len(k.groups)))
		<-time.After(wakePause)
		synctest.Wait()
		slices.Sort(k.woken)
		slices.Sort(k.groups)
		if !slices.Equal(k.woken, k.groups) || !slices.Equal(k.refused, []int{0, len(k.groups) - room}) {
			t.Errorf("%d of %d groups are awake, refusals told: %v", len(k.woken), len(k.groups), k.refused)
		}
	})
}

// Goal: a name whose incarnation has ended too early is woken again, once and not in a loop without pauses. Method: fake time;
// the same name told twice.
func TestAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &wakes{}
		k.room.Store(10)
		system := actors.New(actors.Options{})
		defer system.Close()
		system.Register(Waker("waker", k.ports, supervise.Task()))
		ref, err := system.Activate("waker", "7", 3)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		ref.Tell(Again{"g"})
		ref.Tell(Again{"g"})
		if synctest.Wait(); k.count.Load() > 0 {
			t.Error("woken before the pause")
		}
		<-time.After(time.Minute)
		if synctest.Wait(); !slices.Equal(k.woken, []string{"g"}) {
			t.Errorf("woken: %v", k.woken)
		}
	})
}

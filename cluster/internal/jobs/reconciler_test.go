package jobs

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// started is a coordinator with its reconciler, in fake time. The test decides how each write to the metadata ends.
type started struct {
	*rig
	system    *actors.System
	published atomic.Pointer[placement.Table]
	newTable  chan struct{}
	writes    chan write
	received  atomic.Int64 // by the reconciler
}

// write is a call of Define. The function that it gets runs inside that call, before the changes are applied.
type write struct {
	changes []definition.Change
	proceed chan func()
}

func withReconciler(t *testing.T, test func(*testing.T, *started)) {
	synctest.Test(t, func(t *testing.T) {
		s := &started{rig: &rig{t: t}, newTable: make(chan struct{}), writes: make(chan write, 8)}
		s.system = actors.New(actors.Options{
			OnUnknown: func(_ actors.Identity, m any) { t.Errorf("unknown %T", m) },
			Observer:  actors.Observer{Received: func(string) { s.received.Add(1) }},
		})
		defer s.system.Close()
		s.publish(nil)
		s.Service = NewService(Config{
			System: s.system, Table: s.published.Load, NextTable: func() <-chan struct{} { return s.newTable }, Define: s.hold,
			Coordinates: func(string) (uint64, error) { return 1, nil }, Reserved: func(string) bool { return false },
			Now: time.Now, Logger: slog.New(slog.DiscardHandler),
		})
		s.Start()
		defer s.Close()
		synctest.Wait()
		test(t, s)
	})
}

func (s *started) publish(all []definition.Definition) {
	slices.SortFunc(all, func(a, b definition.Definition) int { return strings.Compare(a.Name, b.Name) })
	s.published.Store(&placement.Table{Definitions: map[string][]definition.Definition{definitionKind: all}})
}

func (s *started) hold(ctx context.Context, changes []definition.Change) error {
	w := write{changes, make(chan func())}
	s.writes <- w
	select {
	case f := <-w.proceed:
		f()
	case <-ctx.Done():
		return ctx.Err()
	}
	all := slices.Clone(s.published.Load().Definitions[definitionKind])
	for _, c := range changes {
		if all = slices.DeleteFunc(all, func(d definition.Definition) bool { return d.Name == c.Name }); !c.Drop {
			all = append(all, c.Definition)
		}
	}
	s.publish(all)
	return nil
}

func (w write) succeed() {
	w.proceed <- func() {}
	synctest.Wait()
}

func (s *started) stored(name string) bool {
	_, found := storedEntry(s.published.Load(), name)
	return found
}

// fail has a job end with an error, and stores that.
func (s *started) fail(name string) {
	s.must(s.process(name, 1).tell(jobreport.Status{Ended: true, Failure: &app.Task{Error: "bad"}}))
	(<-s.writes).succeed()
}

func (s *started) startForget(name string) <-chan error {
	defer synctest.Wait()
	errs := make(chan error, 1)
	go func() { errs <- s.forget(context.Background(), name) }()
	return errs
}

// Goal: a crash loses no entry and no status, and a waiting request gets an error that the Port retries. Method: the write of a new
// job's entry panics while a request to forget another job waits for it.
func TestReconcilerResumesAfterCrash(t *testing.T) {
	withReconciler(t, func(t *testing.T, s *started) {
		s.fail("old")
		p := s.process("shop", 1)
		s.must(p.tell(p.running(1, "0_0", "0_1")))
		inFlight := <-s.writes
		forgotten, crashedAt := s.startForget("old"), time.Now()
		inFlight.proceed <- func() { panic("injected") }
		if err := <-forgotten; !errors.Is(err, fault.CoordinatorNotAvailable) || time.Since(crashedAt) > 0 {
			t.Fatalf("%v after %s", err, time.Since(crashedAt))
		}
		if r := s.listing()["shop"]; r == nil || r.Job.State != app.Running {
			t.Errorf("before the restart: %+v", r)
		}
		(<-s.writes).succeed()
		forgotten = s.startForget("old")
		(<-s.writes).succeed()
		if err := <-forgotten; err != nil || !s.stored("shop") || s.stored("old") || s.system.Census()[0].Restarts != 1 {
			t.Errorf("%v, %+v, %+v", err, s.published.Load().Definitions, s.system.Census())
		}
	})
}

// Goal: no pass runs beside a forget, and a forgotten job leaves nothing behind, not even a timer. Method: a slow write, and then an hour.
func TestForgetExcludesPasses(t *testing.T) {
	withReconciler(t, func(t *testing.T, s *started) {
		s.fail("old")
		forgotten := s.startForget("old")
		drop := <-s.writes
		p := s.process("shop", 1)
		s.must(p.tell(p.running(1)))
		<-time.After(3 * time.Second)
		if synctest.Wait(); len(s.writes) > 0 {
			t.Fatalf("a pass beside a forget: %+v", (<-s.writes).changes)
		}
		drop.succeed()
		s.must(<-forgotten)
		(<-s.writes).succeed()
		if err := <-s.startForget("shop"); !errors.Is(err, fault.NonEmptyGroup) {
			t.Errorf("a running job: %v", err)
		}
		s.must(p.tell(jobreport.Status{Ended: true}))
		(<-s.writes).succeed()
		<-time.After(time.Minute)
		before := s.received.Load()
		<-time.After(time.Hour)
		if names := s.names(); len(names) > 0 || s.received.Load() != before {
			t.Errorf("%v are left, and %d messages came in an idle hour", names, s.received.Load()-before)
		}
	})
}

// Goal: an idle reconciler notices the entry of another coordinator, and closing waits neither for a write nor for a request. Method:
// an entry appears whose instances never report; the write of that failure hangs.
func TestReconcilerClosesPromptly(t *testing.T) {
	withReconciler(t, func(t *testing.T, s *started) {
		s.publish([]definition.Definition{{Kind: definitionKind, Name: "shop"}})
		s.newTable <- struct{}{}
		<-s.writes
		forgotten, began := s.startForget("shop"), time.Now()
		s.Close()
		s.system.Close()
		if err := <-forgotten; !errors.Is(err, fault.CoordinatorNotAvailable) || time.Since(began) > 0 {
			t.Errorf("%v after %s", err, time.Since(began))
		}
	})
}

// Goal: passes keep their gap and their interval, and go before a forget only when they are due. Method: the example of schedule.
func TestSchedule(t *testing.T) {
	var s schedule
	at := func(ms int64) time.Time { return time.UnixMilli(1_000_000 + ms) }
	want := func(ms int64, forgetWaits bool, w work, wakeAt time.Time) {
		t.Helper()
		if got, gotAt := s.next(at(ms), forgetWaits); got != w || !gotAt.Equal(wakeAt) {
			t.Fatalf("at %d ms: work %d until %v, want %d until %v", ms, got, gotAt, w, wakeAt)
		}
	}
	want(0, false, noWork, time.Time{})
	s.tableChanged = true
	want(0, false, passWork, time.Time{})
	want(0, true, noWork, time.Time{})
	s.passEnded(at(0), true)
	s.tableChanged = true
	want(10, false, noWork, at(1000))
	s.statusChanged = true
	want(50, false, noWork, at(200))
	want(200, true, passWork, time.Time{})
	s.passEnded(at(210), true)
	want(210, true, forgetWork, time.Time{})
	s.forgetEnded()
	want(220, false, noWork, at(1210))
}

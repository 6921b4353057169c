package connector

import (
	"context"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/placement"
)

// testNode is a standalone node with the real host and task actors, and one connector "c" with two tasks.
type testNode struct {
	system   *actors.System
	host     actors.Ref
	tasks    *Tasks
	table    atomic.Pointer[placement.Table]
	statuses atomic.Pointer[map[int]TaskStatus]
	epoch    uint64
}

func startNode(t *testing.T, run func(context.Context, Attempt) Outcome) *testNode {
	logger := slog.New(slog.DiscardHandler)
	n := &testNode{system: actors.New(actors.Options{PoolSize: 1}), tasks: &Tasks{Run: run, Logger: logger}}
	n.table.Store(&placement.Table{})
	n.system.Register(n.tasks.Kind())
	n.system.Register(Kind(Ports{
		Self: 1, Logger: logger, System: n.system, Table: n.table.Load, Offer: n.place,
		Desired: func() map[string]DesiredState { return map[string]DesiredState{"c": {Generation: 1, Tasks: 2}} },
		Publish: func(_ string, _ uint64, tasks map[int]TaskStatus) { n.statuses.Store(&tasks) },
		Report:  func(Report) []byte { panic("a bug in the host actor") },
	}))
	var err error
	if n.host, err = n.system.Activate(KindName, Name, 1); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		n.system.Close()
		n.tasks.Wait()
	})
	synctest.Wait()
	return n
}

// place does what the controller of a standalone node does.
func (n *testNode) place(o placement.Offer, _ time.Time, done func(uint64, error)) {
	was, is := n.table.Load().App(o.App), &placement.App{Tasks: map[string]placement.Task{}}
	if !o.Gone {
		n.epoch++
		maps.Copy(is.Tasks, was.Tasks)
		for name, on := range placement.PlanAlone(was, o) {
			is.Tasks[name] = placement.Task{Member: on, Epoch: n.epoch}
		}
	}
	n.table.Store(&placement.Table{Apps: map[string]*placement.App{o.App: is}})
	done(0, nil)
}

// listed returns the task actors in the system's listing, with their epochs.
func (n *testNode) listed() string {
	var all []string
	for _, r := range n.system.Census() {
		if r.Kind == TaskKindName {
			all = append(all, strings.TrimPrefix(r.String(), TaskKindName+"/"))
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

// Goal: a panic restarts only its own task, with a new epoch and a growing backoff, and its value is not shown. Method: task 1 panics
// twice and ends its goroutine once; task 0 blocks all the while, with a pool of one worker.
func TestPanicRestartsOnlyItsTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := [2]chan time.Time{make(chan time.Time, 8), make(chan time.Time, 8)}
		n := startNode(t, func(ctx context.Context, l Attempt) Outcome {
			began[l.Task] <- time.Now()
			switch {
			case l.Task == 1 && l.Epoch == 1:
				runtime.Goexit()
			case l.Task == 1 && len(began[1]) <= 3:
				panic("the password")
			}
			<-ctx.Done()
			return Outcome{}
		})
		<-time.After(time.Minute)
		if len(began[0]) != 1 || len(began[1]) != 4 || !strings.HasPrefix(n.listed(), "c/0@1 c/1@") || strings.HasSuffix(n.listed(), "@1") {
			t.Fatalf("%d and %d attempts, actors %s", len(began[0]), len(began[1]), n.listed())
		}
		last := <-began[1]
		for _, most := range []time.Duration{100 * time.Millisecond, 200 * time.Millisecond, 400 * time.Millisecond} {
			next := <-began[1]
			if waited := next.Sub(last); waited > most || waited < most*8/10 {
				t.Errorf("restarted after %s, not about %s", waited, most)
			}
			last = next
		}
		s := *n.statuses.Load()
		if s[0].Retries != 0 || s[1].Retries != 3 || !strings.Contains(s[1].LastError, "panic") || strings.Contains(s[1].LastError, "password") {
			t.Errorf("%+v", s)
		}
	})
}

// Goal: a stop cancels a task's context and then waits for its code to return: no new attempt starts, and Close gets no response,
// before that. Method: tasks that take five seconds to stop.
func TestStopWaitsForTheTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running [2]atomic.Int32
		n := startNode(t, func(ctx context.Context, l Attempt) Outcome {
			if running[l.Task].Add(1) > 1 {
				t.Errorf("task %d runs twice", l.Task)
			}
			defer running[l.Task].Add(-1)
			<-ctx.Done()
			<-time.After(5 * time.Second)
			return Outcome{}
		})
		n.host.Tell(Restart{Connector: "c", Tasks: []int{0}})
		<-time.After(4 * time.Second)
		stopping := n.listed()
		<-time.After(2 * time.Second)
		if stopping != "c/0@1 c/1@1" || n.listed() == stopping || running[0].Load() != 1 {
			t.Errorf("actors %s during the restart, and %s after it", stopping, n.listed())
		}
		asked, closed := time.Now(), make(chan error)
		n.host.Ask(asked.Add(time.Minute), Close{}, func(_ any, err error) { closed <- err })
		err := <-closed
		synctest.Wait()
		if err != nil || time.Since(asked) != 5*time.Second || running[0].Load()+running[1].Load() != 0 || n.listed() != "" {
			t.Errorf("closed after %s with %v, actors %s", time.Since(asked), err, n.listed())
		}
	})
}

// Goal: an attempt that ignores its stop is replaced after AbandonTime, and closing the node still waits for it. Method: the first
// attempt of task 0 takes a minute.
func TestAbandonedAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		n := startNode(t, func(ctx context.Context, l Attempt) Outcome {
			if l.Task == 0 && l.Epoch == 1 {
				<-time.After(time.Minute)
			}
			<-ctx.Done()
			return Outcome{}
		})
		n.host.Tell(Restart{Connector: "c", Tasks: []int{0}})
		<-time.After(AbandonTime + time.Second)
		if all := strings.Fields(n.listed()); len(all) != 2 || all[0] == "c/0@1" || (*n.statuses.Load())[0].Retries != 0 {
			t.Errorf("actors %s, statuses %+v", all, *n.statuses.Load())
		}
		n.system.Close()
		n.tasks.Wait()
		if time.Since(start) != time.Minute {
			t.Errorf("Wait has returned after %s", time.Since(start))
		}
	})
}

// Goal: a crash of the host actor leaves no task without a supervisor. Method: after it, only attempts with new epochs run.
func TestCrashOfTheHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		n := startNode(t, func(ctx context.Context, _ Attempt) Outcome {
			running.Add(1)
			defer running.Add(-1)
			<-ctx.Done()
			return Outcome{}
		})
		n.host.Tell(Report{})
		<-time.After(time.Second)
		if running.Load() != 2 || n.listed() != "c/0@2 c/1@2" {
			t.Errorf("%d attempts run, actors %s", running.Load(), n.listed())
		}
	})
}

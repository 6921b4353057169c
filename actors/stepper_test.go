package actors

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/pool"
)

// stepperRig is a kind on a Stepper that records every call. A string is an input, and a func runs in the mailbox. The inputs
// "block", "error" and "panic" make the step do that.
type stepperRig struct {
	t       *testing.T
	system  *System
	ref     Ref
	unblock chan struct{}
	seen    counts

	mu     sync.Mutex
	events []string
}

type (
	testSteps   = Steps[string, string]
	testStepper = Stepper[string, string]
)

func withStepper(t *testing.T, configure func(*testSteps), f func(r *stepperRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &stepperRig{t: t, unblock: make(chan struct{})}
		kind := Kind{Name: "k", Restart: quick(3), New: func(Identity) Actor { return r.actor(configure) }}
		r.system, r.ref = start(t, Options{Observer: r.seen.observer()}, kind)
		f(r)
		r.system.Close()
		r.want("") // in particular, no second close
	})
}

func (r *stepperRig) actor(configure func(*testSteps)) *testStepper {
	var s *testStepper
	steps := testSteps{
		Receive: func(c Context, m any) {
			switch m := m.(type) {
			case string:
				s.Push(m)
			case func(Context, *testStepper):
				m(c, s)
			}
		},
		Apply:   func(_ Context, result string, err error) { r.note("apply(%s %v)", result, err) },
		OnEnd:   func() { r.note("end") },
		Discard: func(in string) { r.note("discard(%s)", in) },
		Step:    r.step,
		OnPanic: func(reason any, _ []byte) error { return fmt.Errorf("panic:%v", reason) },
		Close:   func() error { r.note("close"); return nil },
	}
	if configure != nil {
		configure(&steps)
	}
	s = NewStepper(steps)
	return s
}

func (r *stepperRig) step(_ time.Time, inputs []string, result *string) error {
	for _, in := range inputs {
		switch in {
		case "block":
			<-r.unblock
		case "error":
			return errBroken
		case "panic":
			panic("bug")
		}
		*result += in
	}
	return nil
}

func (r *stepperRig) note(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, fmt.Sprintf(format, args...))
}

// tell sends each message when everything else has come to rest.
func (r *stepperRig) tell(messages ...any) {
	for _, m := range messages {
		synctest.Wait()
		r.ref.Tell(m)
	}
	synctest.Wait()
}

// want checks the calls since the last check.
func (r *stepperRig) want(events string) {
	r.t.Helper()
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if got := strings.Join(r.events, " "); got != events {
		r.t.Errorf("got  %q\nwant %q", got, events)
	}
	r.events = nil
}

func (r *stepperRig) stop(events string) {
	r.t.Helper()
	<-r.system.Stop("k", "one")
	r.want(events)
}

// Goal: one job runs at a time, inputs keep their order, urgent ones come first, and MaxInputs limits a job. Method: queue
// inputs while a job blocks.
func TestStepperOrder(t *testing.T) {
	urgent := func(in string) any { return func(_ Context, s *testStepper) { s.PushUrgent(in) } }
	for limit, want := range map[int]string{
		0: "apply(block <nil>) apply(XYabc <nil>)",
		2: "apply(block <nil>) apply(XY <nil>) apply(ab <nil>) apply(c <nil>)",
	} {
		withStepper(t, func(s *testSteps) { s.MaxInputs = limit }, func(r *stepperRig) {
			r.tell("block", "a", urgent("X"), "b", urgent("Y"), "c")
			r.want("")
			close(r.unblock)
			r.want(want)
			r.stop("end close")
		})
	}
}

// Goal: after an error or a panic in a job, the core is closed before Apply, the partial result arrives, and no step follows.
// Method: fail in the second input of a job, then send another input.
func TestStepperJobFails(t *testing.T) {
	for input, err := range map[string]string{"error": "broken", "panic": "panic:bug"} {
		withStepper(t, nil, func(r *stepperRig) {
			r.tell("block", "a", input)
			close(r.unblock)
			r.want("apply(block <nil>) close apply(a " + err + ")")
			r.tell("late")
			r.stop("discard(late) end")
		})
	}
}

// Goal: a stop does not wait for a running job, and that job closes the core. Method: stop while a job blocks.
func TestStepperStopDuringJob(t *testing.T) {
	withStepper(t, nil, func(r *stepperRig) {
		r.tell("block", "queued")
		r.stop("discard(queued) end")
		close(r.unblock)
		r.want("close")
	})
}

// Goal: the core is closed exactly once, however the incarnation ends. Method: each way to end, with an input queued in the same
// message; withStepper checks that nothing follows.
func TestStepperClosesOnce(t *testing.T) {
	for name, end := range map[string]func(Context){
		"stop":  func(c Context) { c.Stop(nil) },
		"fail":  func(c Context) { c.Fail(errBroken) },
		"both":  func(c Context) { c.Fail(errBroken); c.Stop(nil) },
		"panic": func(Context) { panic("bug") },
	} {
		t.Run(name, func(t *testing.T) {
			withStepper(t, nil, func(r *stepperRig) {
				r.tell(func(c Context, s *testStepper) { s.Push("a"); end(c) })
				r.want("discard(a) end close")
			})
		})
	}
}

// Goal: Close waits for the running job, skips queued inputs, and reports a panic of the core's Close as an error. Method: call
// it twice while a job blocks.
func TestStepperClose(t *testing.T) {
	withStepper(t, func(s *testSteps) { s.Close = func() error { panic("bug") } }, func(r *stepperRig) {
		closeIt := func(_ Context, s *testStepper) { s.Close() }
		r.tell("block", "queued", closeIt, closeIt)
		close(r.unblock)
		r.want("apply(block <nil>) apply( close: panic: bug)")
		r.tell(closeIt, func(_ Context, s *testStepper) { r.note("closed=%v", s.Closed()) })
		r.stop("closed=true discard(queued) end")
	})
}

// Goal: the result of an older incarnation's job never reaches the next incarnation. Method: crash in the mailbox while a job
// blocks, and let the job end after the restart.
func TestStepperOlderIncarnation(t *testing.T) {
	withStepper(t, nil, func(r *stepperRig) {
		r.tell("block", func(Context, *testStepper) { panic("bug") })
		advance(time.Second)
		r.tell("new")
		r.want("end apply(new <nil>)")
		close(r.unblock)
		r.want("close")
		r.stop("end close")
		if n := r.seen.drops(DropStale); n != 1 {
			r.t.Errorf("%d stale results counted", n)
		}
	})
}

// Goal: when the workers reject a job, its inputs are freed and the core is closed before Apply gets the error. Method: a Submit
// that always fails.
func TestStepperJobRejected(t *testing.T) {
	withStepper(t, func(s *testSteps) { s.Submit = func(func()) error { return errors.New("full") } }, func(r *stepperRig) {
		r.tell("a")
		r.want("discard(a) close apply( full)")
		r.stop("end")
	})
}

// Goal: the stepper allocates nothing for a job. Method: drive one by hand, with a Submit that runs the job at once.
func TestStepperAllocations(t *testing.T) {
	var s *Stepper[int, int]
	sum := 0
	s = NewStepper(Steps[int, int]{
		Receive: func(Context, any) { s.Push(1) },
		Step:    func(_ time.Time, inputs []int, result *int) error { *result = inputs[0]; return nil },
		Apply:   func(_ Context, result int, _ error) { sum += result },
		Submit:  func(job func()) error { job(); return nil },
	})
	l := &life{act: &activation{sys: &System{o: Options{}.withDefaults(), pool: pool.New(pool.Options{})}}}
	s.life, s.post, s.job = l, func(any) {}, s.work
	allocs := testing.AllocsPerRun(100, func() {
		s.Receive(l, Started{})
		s.Receive(l, jobEnded{})
	})
	if allocs != 0 || sum != 101 {
		t.Fatalf("%v allocations for each of %d jobs", allocs, sum)
	}
}

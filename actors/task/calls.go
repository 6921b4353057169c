package task

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// callStopTimeout is how long an ending task attempt waits for its cancelled calls.
const callStopTimeout = time.Second

// calls tracks the asynchronous calls of one task attempt. Results accumulate on a lock-free stack until a job takes them all;
// only the first sends a message.
type calls struct {
	crew   pool.Crew
	ended  atomic.Pointer[callEnd] // the newest
	waited bool                    // awaitCalls has been called
}

type callEnd struct {
	task.CallEnd
	before *callEnd
}

// callsEnded signals that results are waiting.
type callsEnded struct{}

// callsOver signals that the calls of an attempt that ends with err have returned or were abandoned.
type callsOver struct{ err error }

// call runs a call on its own goroutine. A panic in it ends the task attempt.
func (s *shell) call(call plan.Call) {
	attemptCtx, id, post, all := s.p.Config.Context, s.p.Config.ID, s.post, &s.calls
	all.crew.Start(func() {
		ctx, cancel := context.WithTimeout(attemptCtx, call.Timeout)
		defer cancel()
		var end *callEnd
		defer func() {
			if end != nil {
				return
			}
			err := errors.New("user code ended the goroutine of its call")
			if r := recover(); r != nil {
				err = fmt.Errorf("user code panicked: %v", r)
			}
			post(&Crash{Task: id, Err: err, Stack: debug.Stack(), Topic: call.Topic, Partition: id.Partition, Offset: call.Offset})
		}()
		result, err := call.Run(ctx)
		end = &callEnd{CallEnd: task.CallEnd{ID: call.ID, Result: result, Err: err}}
		if (err == nil || attemptCtx.Err() == nil) && all.add(end) { // a failure caused by cancellation is not the record's fault
			post(callsEnded{})
		}
	})
}

// add pushes a result, and reports whether it is the first.
func (c *calls) add(end *callEnd) bool {
	for {
		before := c.ended.Load()
		end.before = before
		if c.ended.CompareAndSwap(before, end) {
			return before == nil
		}
	}
}

// take removes and returns all results, oldest first.
func (c *calls) take() (a task.Called) {
	for end := c.ended.Swap(nil); end != nil; end = end.before {
		a.Ends = append(a.Ends, end.CallEnd)
	}
	slices.Reverse(a.Ends)
	return a
}

// end ends the task attempt, after cancelling its calls and waiting for them.
func (s *shell) end(c actors.Context, err error) {
	if s.over {
		return
	}
	s.over = true
	s.stepper.Halt()
	if s.calls.crew.Busy() == 0 {
		c.Stop(err)
		return
	}
	s.revoke()
	s.hurry.Store(true)
	post := s.post
	s.awaitCalls(func() { post(callsOver{err}) })
}

// awaitCalls has a worker wait for the cancelled calls, report those that do not return, and then call done.
func (s *shell) awaitCalls(done func()) {
	s.calls.waited = true
	crew, abandoned := &s.calls.crew, s.p.Abandoned
	wait := func(callStopTimeout time.Duration) {
		if left := crew.Wait(callStopTimeout); left > 0 && abandoned != nil {
			abandoned(left)
		}
		done()
	}
	if err := s.submit(func() { wait(callStopTimeout) }); err != nil {
		wait(0) // no worker is left to do it
	}
}

package checkpoint

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
)

// Tasks interrupts one task of a continuous query, and leaves the others running.
//
// All tasks share the query's compiled expressions, and operators such as joins call those without a context. A copy for each task
// would multiply the plan's memory. So a task is known by the goroutine that runs its step: when the context of Run ends, that
// goroutine is marked, and Check looks for the mark of its caller. While nothing is marked, Check is one atomic load.
type Tasks struct {
	// Compiling is the Check until the query is compiled. It must be reset before the first Run.
	Compiling Check

	marked atomic.Int32
	causes sync.Map // goroutine id → error

	turn turn
}

// Run calls step, and interrupts it when ctx ends. The error is that of step, or the cause of ctx. It is safe for concurrent use.
func (t *Tasks) Run(ctx context.Context, step func() error) (err error) {
	id, isMarked := goroutineID(), make(chan struct{})
	forget := context.AfterFunc(ctx, func() {
		t.causes.Store(id, context.Cause(ctx))
		t.marked.Add(1)
		close(isMarked)
	})
	defer func() {
		if !forget() { // the goroutine is a worker, whose next step must not find the mark
			<-isMarked
			t.marked.Add(-1)
			t.causes.Delete(id)
		}
	}()
	defer Recover(&err)
	if ctx.Value(withoutTurn{}) == nil {
		s := &runningStep{done: ctx.Done(), cause: func() error { return context.Cause(ctx) }}
		defer t.turn.end(id, s)
		t.turn.begin(id, s)
	}
	return step()
}

// Check is the Check of the query's expressions and operators.
func (t *Tasks) Check() error {
	if t.Compiling != nil {
		return t.Compiling()
	}
	if t.marked.Load() == 0 {
		return nil
	}
	cause, _ := t.causes.Load(goroutineID())
	err, _ := cause.(error)
	return err
}

// goroutineID reads the start of a stack trace, "goroutine 18 [running]:". That takes some microseconds.
func goroutineID() string {
	var header [32]byte
	return strings.Fields(string(header[:runtime.Stack(header[:], false)]))[1]
}

package checkpoint

// The limits of a row hold for each task, and any number of a query's tasks can be inside a long record: 16 rows of 32 MiB would end a
// node of 512 MiB. So a step that finds a large row waits for the query's turn, and keeps that until it ends. The following steps wait
// before they begin, when they have built nothing. Waiting changes no result.

import (
	"context"
	"sync"
	"sync/atomic"
)

// LargeRowBytes is how much a step may build from one row before it calls Tasks.TakeTurn.
const LargeRowBytes = 4 << 20

// serialSteps is how many steps without a large row it takes until steps run in parallel again.
const serialSteps = 64

type turn struct {
	steps  sync.Map     // goroutine id → *runningStep
	serial atomic.Int32 // how many more steps begin by waiting

	once  sync.Once
	taken chan struct{} // full while a step has the turn
}

type runningStep struct {
	done    <-chan struct{}
	cause   func() error
	hasTurn bool
}

type withoutTurn struct{}

// WithoutTurn returns a context with which Tasks.Run neither waits for other steps nor makes them wait.
func WithoutTurn(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutTurn{}, true)
}

// TakeTurn blocks until no other step has a large row, or unwinds the stack as Check.Poll does. It takes some microseconds, and does
// nothing outside Run. t may be nil.
func (t *Tasks) TakeTurn() {
	if t == nil {
		return
	}
	found, _ := t.turn.steps.Load(goroutineID())
	if s, ok := found.(*runningStep); ok {
		t.turn.take(s)
		t.turn.serial.Store(serialSteps)
	}
}

func (t *turn) begin(id string, s *runningStep) {
	t.steps.Store(id, s)
	if t.serial.Load() > 0 {
		t.take(s)
		t.serial.Add(-1)
	}
}

func (t *turn) take(s *runningStep) {
	if s.hasTurn {
		return
	}
	t.once.Do(func() { t.taken = make(chan struct{}, 1) })
	select {
	case t.taken <- struct{}{}:
		s.hasTurn = true
	case <-s.done:
		Abort(s.cause())
	}
}

func (t *turn) end(id string, s *runningStep) {
	t.steps.Delete(id)
	if s.hasTurn {
		<-t.taken
	}
}

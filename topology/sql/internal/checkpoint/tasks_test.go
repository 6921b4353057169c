package checkpoint

import (
	"context"
	"errors"
	"sync"
	"testing"
)

// Goal: only the task whose context ends is interrupted, and its worker is clean afterwards. Method: another task polls while the
// first is marked.
func TestOnlyOneTaskIsInterrupted(t *testing.T) {
	var tasks Tasks
	poll := func() error { Check(tasks.Check).Poll(); return nil }
	moved := errors.New("moved")
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	err := tasks.Run(ctx, func() error {
		for tasks.Check() == nil {
			cancel(moved)
		}
		var other sync.WaitGroup
		other.Go(func() {
			if err := tasks.Run(t.Context(), poll); err != nil {
				t.Errorf("the other task: %v", err)
			}
		})
		other.Wait()
		return poll()
	})
	if next := tasks.Run(t.Context(), poll); !errors.Is(err, moved) || next != nil || tasks.marked.Load() != 0 {
		t.Errorf("the step ends with %v, and the next with %v", err, next)
	}
}

// Goal: a bug is not taken for an interruption. Method: a step panics.
func TestOtherPanicsPass(t *testing.T) {
	defer func() {
		if reason := recover(); reason != "bug" {
			t.Errorf("recovered %v", reason)
		}
	}()
	_ = new(Tasks).Run(t.Context(), func() error { panic("bug") })
}

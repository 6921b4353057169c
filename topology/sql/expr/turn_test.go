package expr

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
)

// Goal: only one task of a query has a large row at a time, and the others can be interrupted while they wait. Method: three steps that
// stay open after their evaluation, and then a fourth whose context has ended.
func TestLargeRowsTakeTurns(t *testing.T) {
	for _, c := range []struct {
		text     string
		reader   bool
		parallel int
	}{
		{"repeat(x, 10)", false, 3},
		{"repeat(x, 2000000)", false, 1},
		{"repeat(x, 2000000)", true, 3},
		{strings.Repeat("length(repeat(x, 500000)) + ", 10) + "1", false, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx := t.Context()
			if c.reader {
				ctx = ForReader(ctx)
			}
			tasks, computed, finish, errs := new(checkpoint.Tasks), make(chan bool, 3), make(chan struct{}), make(chan error)
			step := func() error {
				v, err := evalOver(t, c.text, "a", Scope{Tasks: tasks})
				computed <- v.Set
				<-finish
				return err
			}
			for range 3 {
				go func() { errs <- tasks.Run(ctx, step) }()
			}
			if synctest.Wait(); len(computed) != c.parallel {
				t.Errorf("%+v: %d steps have their row", c, len(computed))
			}
			ended, cancel := context.WithCancel(ctx)
			cancel()
			if err := tasks.Run(ended, func() error { return nil }); errors.Is(err, context.Canceled) != (c.parallel == 1) {
				t.Errorf("%+v: the interrupted step has returned %v", c, err)
			}
			close(finish)
			for range 3 {
				if err := <-errs; err != nil || !<-computed {
					t.Errorf("%+v: no result: %v", c, err)
				}
			}
		})
	}
}

//go:build node || integration

package stored

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// goesOnInGo runs the journal with a handler that still fails, and then repairs the handler, so the blocked message is handled too.
func (j *Journal) goesOnInGo(t *testing.T, ctx context.Context, m *cluster.Member) {
	var failures atomic.Int64
	var repaired atomic.Bool
	defer runJournal(t, ctx, m, func() error {
		if repaired.Load() {
			return nil
		}
		failures.Add(1)
		return errors.New("this entry cannot be handled")
	})()
	await(t, ctx, func() error {
		if failures.Load() < 2 {
			return errors.New("the blocked message is not retried")
		}
		return nil
	})
	j.goesOnWhileBlocked(t, ctx, m)
	repaired.Store(true)
	j.expect(j.Blocked, Poison)
	j.goesOnUnblocked(t, ctx, m)
}

// holdsAfterRestart checks that no timer fires again, and that no message is handled again.
func (j *Journal) holdsAfterRestart(t *testing.T, ctx context.Context, m *cluster.Member) {
	defer runJournal(t, ctx, m, func() error { return nil })()
	j.appendToAll(t, ctx, m, "restarted")
}

func runJournal(t *testing.T, ctx context.Context, m *cluster.Member, onPoison func() error) (stop func()) {
	end, err := RunJournal(ctx, m, onPoison)
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := end(); err != nil {
			t.Error(err)
		}
	}
}

// goesOnWhileBlocked waits for the pending timers, and sends each actor a message, which the blocked one must not handle.
func (j *Journal) goesOnWhileBlocked(t *testing.T, ctx context.Context, m *cluster.Member) {
	for id, a := range j.Actors {
		if id != j.Blocked {
			j.Actors[id] = JournalActor{Lines: append(a.Lines, a.Timers[0].Name), Timers: a.Timers[1:]}
		}
	}
	await(t, ctx, func() error { return j.Compare(ctx, m) })
	j.appendToAll(t, ctx, m, "later")
}

// goesOnUnblocked waits for the messages behind the blocked one. The controls are those messages in another order, and a lost timer.
func (j *Journal) goesOnUnblocked(t *testing.T, ctx context.Context, m *cluster.Member) {
	unblocked := j.Blocked
	j.expect(unblocked, j.Behind...)
	j.Blocked, j.Behind = "", nil
	j.appendToAll(t, ctx, m, "last")

	reordered := slices.Clone(j.Actors[unblocked].Lines)
	slices.Reverse(reordered)
	for id, wrong := range map[string]JournalActor{unblocked: {Lines: reordered}, "ada": {Lines: j.Actors["ada"].Lines}} {
		if control := (Journal{App: j.App, Actors: map[string]JournalActor{id: wrong}}); control.Compare(ctx, m) == nil {
			t.Errorf("%+v passes for %s", wrong, id)
		}
	}
}

// appendToAll sends every actor a message, and waits until all have the expected states and timers.
func (j *Journal) appendToAll(t *testing.T, ctx context.Context, m *cluster.Member, text string) {
	t.Helper()
	for id := range j.Actors {
		if err := j.Send(ctx, m, id, Entry{Text: text}); err != nil {
			t.Fatal(err)
		}
		if id == j.Blocked {
			j.Behind = append(j.Behind, text)
		} else {
			j.expect(id, text)
		}
	}
	await(t, ctx, func() error { return j.Compare(ctx, m) })
}

func (j *Journal) expect(id string, lines ...string) {
	a := j.Actors[id]
	a.Lines = append(a.Lines, lines...)
	j.Actors[id] = a
}

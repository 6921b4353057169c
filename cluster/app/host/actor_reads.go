package host

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// commitPatience is how long a query of actors' states waits for a commit.
const commitPatience = 2 * time.Second

var commitBackoff = backoff.Policy{Min: 100 * time.Microsecond, Max: 5 * time.Millisecond}

// Paused reports whether an application runs here and is paused. It does not block.
func (h *Host) Paused(app string) bool {
	v := h.find(app)
	return v != nil && v.paused.Load()
}

// currentView is view, but for the stores of actors it first waits for a commit in flight. Its replies become visible before its
// rows do, and a caller that has a reply must see its effect.
func (t *queried) currentView(ctx context.Context, p record.Partition) (*task.View, error) {
	view, err := t.view(p)
	if err != nil {
		return nil, err
	}
	applied := view.CommitInFlight()
	if applied == nil || !t.holdsActors() {
		return view, nil
	}
	ctx, cancel := context.WithTimeout(ctx, commitPatience)
	defer cancel()
	if backoff.Retry(ctx, commitBackoff, func() (bool, error) { return !applied(), nil }) != nil {
		return nil, fault.New(fault.TaskNotRunning, "partition %d of store %q waits for a commit", p, t.store.Name).WithHint("retry in a moment")
	}
	return view, nil
}

// holdsActors reports whether the store has the states of actors, or their timers and waiting messages.
func (t *queried) holdsActors() bool {
	return slices.ContainsFunc(t.app.graph.Stores, func(other *plan.Store) bool {
		return other.Name == mailbox.SystemStore(t.store.Name) || t.store.Name == mailbox.SystemStore(other.Name)
	})
}

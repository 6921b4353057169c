package calls

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

// ActorState implements call.Caller.
func (c Session) ActorState(ctx context.Context, a call.Address) (call.Snapshot, error) {
	if err := a.Check(); err != nil {
		return call.Snapshot{}, err
	}
	t, err := c.resolve(ctx, a.App, a.Type, access.Read)
	if err != nil {
		return call.Snapshot{}, err
	}
	readsStores, err := c.s.readsStores(ctx, a.App)
	if err != nil {
		return call.Snapshot{}, err
	}
	if readsStores {
		snapshot, err := c.s.queryState(ctx, t, a.ID)
		return snapshot, queryError(t, err)
	}
	return c.s.requestState(ctx, c.who, t, a.ID)
}

// queryState reads the stores, so it also works while the application is paused or behind.
func (s *Service) queryState(ctx context.Context, t call.Type, id string) (call.Snapshot, error) {
	snapshot, partition := call.Snapshot{ID: id}, record.PartitionFor([]byte(id), t.Partitions)
	row, err := s.c.Stores.QueryRow(ctx, query.Get{Target: stateStore(t), Row: []byte(id), Partition: partition})
	if err == nil && row.Found {
		_, snapshot.State, err = mailbox.DecodeState(row.Value)
	}
	if err != nil {
		return call.Snapshot{}, err
	}
	row, err = s.c.Stores.QueryRow(ctx, query.Get{Target: systemStore(t), Row: mailbox.TimersKey(id), Partition: partition})
	if err == nil && row.Found {
		snapshot.Timers, err = decodeTimers(row.Value)
	}
	return snapshot, err
}

// requestState asks the actor's task, whose stores may be out of reach.
func (s *Service) requestState(ctx context.Context, who caller.Who, t call.Type, id string) (call.Snapshot, error) {
	p, err := s.submit(who, t, mailbox.Message{Kind: mailbox.Read, ID: id})
	if err != nil {
		return call.Snapshot{}, err
	}
	state, err := p.Wait(ctx)
	if err != nil {
		return call.Snapshot{}, err
	}
	snapshot := call.Snapshot{ID: id, Timers: timersOf(p.reply.Timers)}
	if p.reply.Status == mailbox.OK {
		snapshot.State = append([]byte{}, state...)
	}
	return snapshot, nil
}

// queryError rewords the errors of a query for an application that is known to run on the nodes.
func queryError(t call.Type, err error) error {
	switch {
	case errors.Is(err, fault.UnknownStore):
		return fault.New(fault.UnknownActorType, "application %q no longer has the actor type %q", t.App, t.Name)
	case errors.Is(err, fault.UnknownApp):
		return fault.New(fault.TaskNotRunning, "application %q is starting or stopping on the actor's node", t.App).WithHint("retry in a moment")
	}
	return err
}

func stateStore(t call.Type) query.Target {
	return query.Target{App: t.App, Store: mailbox.StateStore(t.Name), Kind: plan.StoreKeyValue}
}

func systemStore(t call.Type) query.Target {
	return query.Target{App: t.App, Store: mailbox.SystemStore(t.Name), Kind: plan.StoreKeyValue}
}

func decodeTimers(row []byte) ([]call.Timer, error) {
	pending, err := mailbox.DecodeTimers(row)
	return timersOf(pending), err
}

func timersOf(pending []mailbox.PendingTimer) (timers []call.Timer) {
	for _, t := range pending {
		timers = append(timers, call.Timer(t))
	}
	return timers
}

package host

import (
	"errors"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// upgradingPort is a Port of a cluster in which some nodes may have an earlier build.
type upgradingPort interface {
	KnowsWaitingMessages() bool
}

var _ task.ActorHost = taskObserver{}

// MayStoreWaiting implements task.ActorHost. An instance of a job that has an earlier build refuses such a store.
func (o taskObserver) MayStoreWaiting() bool {
	port, ok := o.h.c.Port.(upgradingPort)
	return !ok || port.KnowsWaitingMessages()
}

// Contained implements task.ActorHost.
func (o taskObserver) Contained(blocks bool, e *plan.RecordError) {
	outcome := app.OutcomeCallFailed
	if blocks {
		outcome = app.OutcomeActorBlocked
	}
	o.attempt.errors.Add(app.TaskError{
		AtMs: o.h.c.Now().UnixMilli(), Outcome: outcome, Operator: e.Node.Title(), Message: e.Err.Error(),
		Topic: e.Topic, Partition: e.Partition, Offset: e.Offset,
	})
	attrs := []any{"task", e.Task, "topic", e.Topic, "partition", e.Partition, "offset", e.Offset, "err", e.Err}
	if panicked, ok := errors.AsType[stackError](e.Err); ok {
		attrs = append(attrs, "stack", panicked.Stack())
	}
	if blocks {
		o.h.c.Logger.Error("actor is blocked", attrs...)
	} else {
		o.h.c.Logger.Warn("call of an actor failed", attrs...)
	}
}

// stackError is a panic that a handler's error stands for.
type stackError interface {
	error
	Stack() string
}

// Blocked implements task.ActorHost.
func (o taskObserver) Blocked(actors, messages int64) {
	o.attempt.blockedActors.Store(actors)
	o.attempt.waitingMessages.Store(messages)
}

// BlockedActors sums the blocked actors of tasks.
func BlockedActors(tasks []app.Task) (actors int64) {
	for _, t := range tasks {
		actors += t.BlockedActors
	}
	return actors
}

// withBlocked returns the state of an application with so many blocked actors.
func withBlocked(state string, actors int64) string {
	if actors > 0 && state == app.Running {
		return app.Failed
	}
	return state
}

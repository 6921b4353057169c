package connector

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/pool"
)

// TaskKindName is the kind of the actors that run connector tasks.
const TaskKindName = "connector-task"

// TaskActorName returns the name of a task's actor, such as "orders/0".
func TaskActorName(connector string, task int) string { return connector + "/" + strconv.Itoa(task) }

// Messages of a task actor.
type (
	// runTask starts the attempt. The response is its Outcome, sent when the connector's code has returned.
	runTask struct{ attempt Attempt }
	// stopTask cancels the attempt's context. The actor lives on until the connector's code has returned.
	stopTask struct{}
	// taskReturned comes from the attempt's goroutine.
	taskReturned struct{ outcome Outcome }
)

// Tasks is the kind of the task actors of one node, and owns their goroutines. Connector code waits for other systems most
// of the time, so each attempt gets a goroutine of its own: a hundred idle sources would occupy every worker of a pool.
type Tasks struct {
	// Run runs one attempt of a task. It may block, and must return soon after ctx has ended.
	Run    func(ctx context.Context, l Attempt) Outcome
	Logger *slog.Logger

	crew pool.Crew
}

// Kind returns the kind to register. The runtime does not restart its actors: an epoch serves one attempt, so the host actor
// applies restartPolicy, obtains a new epoch from the controller, and activates the task again. Stream tasks do the same.
func (t *Tasks) Kind() actors.Kind {
	return actors.Kind{Name: TaskKindName, New: func(actors.Identity) actors.Actor { return &taskActor{tasks: t} }}
}

// Wait blocks until the code of every attempt has returned, including abandoned attempts. Stop all task actors first.
func (t *Tasks) Wait() {
	for t.crew.Wait(AbandonTime) > 0 {
		t.Logger.Warn("closing still waits for connector tasks", "tasks", t.crew.Busy())
	}
}

// taskActor runs one attempt of one task.
type taskActor struct {
	tasks  *Tasks
	host   actors.Asker
	cancel context.CancelFunc // nil before runTask
}

// Receive implements actors.Actor.
func (a *taskActor) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case runTask:
		a.run(c, m.attempt)
	case stopTask:
		a.stop(c)
	case taskReturned:
		c.ReplyTo(a.host, m.outcome)
		c.Stop(nil)
	case actors.Started, actors.Stopping:
	default:
		c.Unknown(m)
	}
}

func (a *taskActor) run(c actors.Context, l Attempt) {
	if a.cancel != nil {
		c.Reply(fmt.Errorf("epoch %d has served an attempt already", l.Epoch))
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	a.host, a.cancel = c.Asker(), cancel
	c.Self().Watch(func(error) { cancel() }) // unlike Stopping, this also follows a crash of the actor
	tasks, name, post := a.tasks, c.Identity().Name, c.Post()
	tasks.crew.Start(func() {
		var outcome Outcome
		returned := false
		defer func() {
			if !returned {
				outcome.Err = describePanic(recover()).Error()
				tasks.Logger.Error("connector task panicked", "kind", TaskKindName, "identity", name, "epoch", l.Epoch,
					"err", outcome.Err, "stack", string(debug.Stack()))
			}
			post(taskReturned{outcome})
		}()
		outcome = tasks.Run(ctx, l)
		returned = true
	})
}

func (a *taskActor) stop(c actors.Context) {
	if a.cancel == nil {
		c.Stop(nil)
		return
	}
	a.cancel()
}

// describePanic leaves out a value that the connector's code has chosen. It may contain a secret, and only Run knows those.
func describePanic(value any) error {
	switch value := value.(type) {
	case nil:
		return errors.New("the task has ended its goroutine without returning (the node's log has the stack)")
	case runtime.Error:
		return fmt.Errorf("panic in the task (the node's log has the stack): %w", value)
	}
	return fmt.Errorf("panic in the task (the node's log has the stack): a value of type %T", value)
}

// noDeadline is longer than any attempt.
const noDeadline = 100 * 365 * 24 * time.Hour

// spawn activates a task actor and starts its attempt. ended runs once, on any goroutine. An abandoned attempt's actor is
// replaced, because the new epoch is higher.
func spawn(system *actors.System, now time.Time, connector string, l Attempt, ended func(Outcome)) actors.Ref {
	ref, err := system.Activate(TaskKindName, TaskActorName(connector, l.Task), l.Epoch)
	if err != nil {
		ended(Outcome{Err: err.Error()})
		return ref
	}
	ref.Ask(now.Add(noDeadline), runTask{l}, func(response any, err error) {
		outcome, _ := response.(Outcome)
		if err != nil {
			outcome.Err = err.Error()
		}
		ended(outcome)
	})
	return ref
}

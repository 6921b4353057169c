package batch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/internal/nodeclock"
	"github.com/millstream-io/millstream/topology/plan"
)

// The task drives the backlog in three steps. Start fills batches from the ready queues, and returns a call of the handler
// for each. Ended takes a call's results, and moves its queues to done. Finish applies the result of one queue to the
// stores, and gives that queue its next turn.
//
// An error of a whole batch names no message, so it counts against none. The messages become suspects, and are delivered
// again in a batch each. Only a message that fails by itself uses up attempts, and then goes to the error policy.
//
// Example: a batch has the messages 10 and 12 of actor a and 11 of b, and the handler fails because of 12. Then 10 and 11
// succeed in batches of their own. 12 fails in its own, which is its first attempt. With the default of 3 attempts it is
// retried twice, each time after a backoff.
//
// Special cases:
//   - ErrUnavailable is no fault of the messages. They are delivered again, and the task starts no batch for a while. A
//     call that makes no progress counts as that, because it would otherwise be repeated without a wait.
//   - An actor's part of a batch ends before a message whose fate the earlier ones may change: that of a timer, which they
//     may cancel, or one whose request id another unfinished message has.
//   - It also ends before a message that needs no handler, or has an unknown method. Finish deals with that one when it
//     is the first of its queue.
//   - If several steps exceed a limit, none is applied, and their messages become suspects too. For a single step the
//     violation is a permanent error.
//   - If a user skips a message while the handler has it, its actor's result is dropped, since later steps build on it.

// unavailableBackoff is how long a task waits after ErrUnavailable.
var unavailableBackoff = backoff.Policy{Min: 10 * time.Millisecond, Max: time.Second}

// Start implements plan.Calls.
func (b *backlog) Start(now time.Time, calls []plan.Call) []plan.Call {
	b.checkRound()
	b.followUpgrade()
	b.sweepDue = b.nextSweep() >= 0
	if b.storeErr == nil {
		b.storeErr = b.loadPages()
	}
	if now.Before(b.resumeAt) {
		return calls
	}
	b.resumeAt = time.Time{}
	for len(b.backingOff) > 0 && !now.Before(b.backingOff[0].retryAt) {
		b.schedule(pop(&b.backingOff))
	}
	for b.canStartBatch() {
		var queues []*queue
		queues, b.storeErr = b.nextBatch()
		if len(queues) > 0 {
			calls = append(calls, b.call(nodeclock.Median(b.o.rt, now), queues))
		}
	}
	return calls
}

func (b *backlog) canStartBatch() bool {
	hasFreeSlot := len(b.running) < b.o.InFlight
	return hasFreeSlot && len(b.ready) > 0 && b.storeErr == nil && b.hasRoomForBatch()
}

// room is what still fits into a batch.
type room struct{ messages, bytes int }

func (r room) left() bool { return r.messages > 0 && r.bytes > 0 }

// nextBatch takes ready queues in turn, so a busy actor delays no other.
func (b *backlog) nextBatch() (queues []*queue, err error) {
	free := room{b.o.BatchMessages, b.o.BatchBytes}
	for len(b.ready) > 0 && free.left() {
		if needsOwnBatch := b.ready[0].suspects > 0; needsOwnBatch && len(queues) > 0 {
			break
		}
		q := pop(&b.ready)
		b.batchable -= q.batchable
		q.batchable = 0
		if q.suspects > 0 {
			free.messages = 1
		}
		if err := b.activate(q, &free); err != nil {
			return nil, err
		}
		if len(q.actor.Messages) == 0 { // its first message does not go to the handler
			b.done = append(b.done, q)
		} else {
			queues = append(queues, q)
		}
	}
	return queues, nil
}

// activate sets the actor of a queue, with the first messages that need the handler whatever those before them do. If the
// type does not take the first one's method, it sets the result instead.
func (b *backlog) activate(q *queue, free *room) error {
	_, state, err := b.o.state(q.id)
	if err != nil {
		return err
	}
	q.actor = Actor{ID: q.id, State: bytes.Clone(state), Attempt: q.failures + 1}
	free.bytes -= len(state)
	b.memory.states += len(state)
	for i, p := range q.messages {
		if i > 0 && (!free.left() || b.mustBeFirst(p)) { // the first is taken even if the state has used up the room
			break
		}
		if shortcut, err := b.o.shortcutFor(&p.Message); err != nil || shortcut != nil {
			return err
		}
		if err := b.o.checkMethod(&p.Message); err != nil {
			if i == 0 {
				q.result = &Result{Err: err}
			}
			break
		}
		q.actor.Messages = append(q.actor.Messages, &p.Message)
		free.messages--
		free.bytes -= len(p.row)
	}
	return nil
}

// mustBeFirst reports whether a message waits until all earlier ones of its actor are finished.
func (b *backlog) mustBeFirst(p *pending) bool {
	return p.skipped || p.Kind == mailbox.Timer || b.mayRepeat(p)
}

// mayRepeat reports whether another unfinished message has the request id of p.
func (b *backlog) mayRepeat(p *pending) bool {
	return p.RequestID != "" && b.requests[string(mailbox.RequestKey(&p.Message.Message))] > 1
}

// call moves queues to running, and returns the call for their batch. Its Run is outside the task, and must not use b.
func (b *backlog) call(now time.Time, queues []*queue) plan.Call {
	o := b.o
	first := queues[0]
	batch := &Batch{Type: o.Type, Topic: o.plan.Source.Topic, Partition: o.rt.Partition(), Now: now, Actors: make([]Actor, len(queues))}
	for i, q := range queues {
		batch.Actors[i] = q.actor
	}
	b.lastCall++
	b.running[b.lastCall] = queues
	handle := o.Handle
	return plan.Call{
		ID: b.lastCall, Node: o.plan.Node, Attempt: first.actor.Attempt, Timeout: o.Timeout,
		Key: first.messages[0].rec.Key, Topic: batch.Topic, Offset: first.messages[0].Offset,
		Run: func(ctx context.Context) (any, error) {
			results, err := handle(ctx, batch)
			switch {
			case err != nil:
				return nil, err
			case errors.Is(ctx.Err(), context.Canceled): // no message is to blame for an error then
				return nil, ctx.Err()
			}
			return results, checkResults(batch, results)
		},
	}
}

// checkResults rejects results that do not fit their batch. Those without any progress count as ErrUnavailable.
func checkResults(b *Batch, results []Result) error {
	if len(results) != len(b.Actors) {
		return fmt.Errorf("the handler has returned %d results for %d actors", len(results), len(b.Actors))
	}
	progressed := false
	for i, r := range results {
		outcomes := len(r.Steps)
		if r.Err != nil {
			outcomes++
		}
		if n := len(b.Actors[i].Messages); outcomes > n {
			return fmt.Errorf("the handler has returned %d outcomes for %d messages", outcomes, n)
		} else if outcomes > 0 || r.Wait > 0 {
			progressed = true
		}
	}
	if !progressed {
		return ErrUnavailable
	}
	return nil
}

// Ended implements plan.Calls.
func (b *backlog) Ended(now time.Time, id uint64, result any, err error) {
	queues := b.running[id]
	delete(b.running, id)
	unavailable := errors.Is(err, ErrUnavailable)
	if !unavailable {
		b.unavailableWait = 0
	} else if b.resumeAt.IsZero() { // the batches that fail during one wait do not lengthen it
		b.unavailableWait = unavailableBackoff.Next(b.unavailableWait)
		b.resumeAt = now.Add(b.unavailableWait)
	}
	results, _ := result.([]Result)
	dropped := err == nil && !b.admit(queues, results)
	if dropped {
		b.o.rt.CountRetried(b.o.plan.Node, errNoRoomForResult)
	}
	for _, q := range queues {
		oneMessage := len(queues) == 1 && len(q.actor.Messages) == 1
		switch {
		case unavailable, dropped:
			b.schedule(q)
		case err == nil:
			b.done = append(b.done, q)
		case oneMessage:
			q.result = &Result{Err: err}
			q.suspects = max(q.suspects, 1) // so that its retries fail no other messages
			b.done = append(b.done, q)
		default:
			q.suspects = len(q.actor.Messages)
			b.schedule(q)
		}
	}
}

// Finishable implements plan.Calls.
func (b *backlog) Finishable(time.Time) bool {
	return len(b.done) > 0 || b.sweepDue || b.storeErr != nil
}

// Finish implements plan.Calls. The steps of a result and its error take a call each, because the task rolls back a call that fails.
func (b *backlog) Finish(now time.Time) error {
	if b.storeErr != nil {
		return b.storeErr
	}
	if b.sweepDue {
		b.sweepDue = false
		return b.sweep()
	}
	q := pop(&b.done)
	b.enter(q.messages[0])
	if err := b.runInline(q); err != nil {
		return err
	}
	switch r := q.result; {
	case r == nil || q.messages[0].skipped:
		return b.finishWithoutHandler(q)
	case len(r.Steps) > 0:
		return b.finishSteps(q)
	case r.Wait > 0:
		b.finishWait(now, q)
		return nil
	case r.Err != nil:
		return b.finishError(now, q)
	}
	b.schedule(q)
	return nil
}

// runInline sets the result of a queue whose first message needs an inline handler.
func (b *backlog) runInline(q *queue) error {
	if b.o.inline == nil || q.result != nil || q.messages[0].skipped {
		return nil
	}
	if err := b.activate(q, &room{messages: 1}); err != nil || len(q.actor.Messages) == 0 {
		return err
	}
	q.result = new(b.o.inline(b.o.rt.Context(), b.o.rt.Now(), &q.actor))
	return nil
}

// enter attributes what follows to a message.
func (b *backlog) enter(p *pending) {
	b.o.rt.Resume(plan.Origin{Topic: b.o.plan.Source.Topic, Offset: p.Offset, Record: &p.rec})
}

// finishWithoutHandler finishes a first message that is skipped or has a shortcut. Any other just gets its next turn.
func (b *backlog) finishWithoutHandler(q *queue) error {
	err := b.takeShortcut(q)
	b.schedule(q)
	return err
}

func (b *backlog) takeShortcut(q *queue) error {
	o := b.o
	p := q.messages[0]
	shortcut, err := o.shortcutFor(&p.Message)
	if err != nil {
		return err
	}
	if p.skipped {
		if err := o.rt.LetGo(o.plan.Node); err != nil {
			return err
		}
		shortcut = (*operator).skipped
	}
	if shortcut == nil {
		return nil
	}
	if err := shortcut(o, &p.Message); err != nil {
		return err
	}
	if err := b.forgetSkip(p.Offset); err != nil {
		return err
	}
	return b.remove(q, 1)
}

// finishSteps applies the steps of a result. If that also has an error or a wait, the queue stays in done for it.
func (b *backlog) finishSteps(q *queue) error {
	r := q.result
	n := len(r.Steps)
	if slices.ContainsFunc(q.messages[:n], func(p *pending) bool { return p.skipped }) {
		b.schedule(q)
		return nil
	}
	violation, err := b.o.apply(&q.actor, r, func(step int) { b.enter(q.messages[step]) })
	switch {
	case err != nil:
		return err
	case violation == nil:
		if err := b.remove(q, n); err != nil {
			return err
		}
	case n == 1:
		r.Err = topology.Permanent(violation)
		r.Wait = 0
	default: // the result's error and wait belong to the message after these, whose turn has not come
		r.Err = nil
		r.Wait = 0
		q.suspects = n
	}
	r.Steps = nil
	delaysMessages := r.Wait > 0 && len(q.messages) > 0
	if r.Err != nil || delaysMessages {
		b.done = append(b.done, q)
	} else {
		b.schedule(q)
	}
	return nil
}

// finishWait is for a handler that retries by itself; see Result.Wait.
func (b *backlog) finishWait(now time.Time, q *queue) {
	if cause := q.result.Err; cause != nil {
		q.failures++
		q.retryCause = cause
		if m := &q.messages[0].Message; !m.noticed {
			b.o.notice(m, mailbox.Retrying, cause)
		}
	}
	b.backOff(q, now.Add(q.result.Wait))
}

// finishError retries the first message of a queue, or passes it to the error policy.
func (b *backlog) finishError(now time.Time, q *queue) error {
	o := b.o
	m := &q.messages[0].Message
	cause := q.result.Err
	q.failures++
	hasAttempts := o.inline == nil && q.failures < o.Attempts
	if hasAttempts && !isPermanent(cause) && !o.failsCall(m, cause) {
		o.rt.CountRetried(o.plan.Node, cause)
		b.backOff(q, now.Add(o.Backoff.Delay(q.failures-1)))
		return nil
	}
	err := o.fail(m, cause)
	if retry, ok := errors.AsType[*plan.RetryError](err); ok {
		q.retryCause = cause
		return b.retryLater(q, now.Add(retry.After))
	}
	switch {
	case errors.Is(err, errBlocks):
		return b.block(q, cause)
	case err == nil:
		err = b.remove(q, 1)
	}
	b.schedule(q)
	return err
}

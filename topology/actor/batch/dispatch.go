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

// unavailableBackoff is how long a task waits after ErrUnavailable.
var unavailableBackoff = backoff.Policy{Min: 10 * time.Millisecond, Max: time.Second}

// Start implements plan.Calls.
func (b *backlog) Start(now time.Time, calls []plan.Call) []plan.Call {
	b.checkRound()
	b.followUpgrade()
	b.sweepDue = b.nextSweep() >= 0
	if b.broken == nil {
		b.broken = b.loadPages()
	}
	if now.Before(b.resume) {
		return calls
	}
	b.resume = time.Time{}
	for len(b.backingOff) > 0 && !now.Before(b.backingOff[0].until) {
		b.offer(pop(&b.backingOff))
	}
	for len(b.running) < b.o.InFlight && len(b.ready) > 0 && b.broken == nil && b.hasRoomForBatch() {
		var queues []*queue
		if queues, b.broken = b.nextBatch(); len(queues) > 0 {
			calls = append(calls, b.call(nodeclock.Median(b.o.rt, now), queues))
		}
	}
	return calls
}

// room is what still fits into a batch.
type room struct{ messages, bytes int }

func (r room) left() bool { return r.messages > 0 && r.bytes > 0 }

// nextBatch takes ready queues in turn, so a busy actor delays no other.
func (b *backlog) nextBatch() (queues []*queue, err error) {
	free := room{b.o.BatchMessages, b.o.BatchBytes}
	for len(b.ready) > 0 && free.left() && (b.ready[0].alone == 0 || len(queues) == 0) {
		q := pop(&b.ready)
		b.weight, q.weight = b.weight-q.weight, 0
		if q.alone > 0 {
			free.messages = 1
		}
		if err := b.activate(q, &free); err != nil {
			return nil, err
		}
		if len(q.actor.Messages) == 0 {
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
	free.bytes, b.memory.states = free.bytes-len(state), b.memory.states+len(state)
	for i, p := range q.messages {
		if i > 0 && (!free.left() || p.skipped || p.Kind == mailbox.Timer || b.mayRepeat(p)) {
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
		free.messages, free.bytes = free.messages-1, free.bytes-len(p.row)
	}
	return nil
}

// mayRepeat reports whether another unfinished message has the request id of p.
func (b *backlog) mayRepeat(p *pending) bool {
	return p.RequestID != "" && b.requests[string(mailbox.RequestKey(&p.Message.Message))] > 1
}

func (b *backlog) call(now time.Time, queues []*queue) plan.Call {
	o, first := b.o, queues[0]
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
	idle := ErrUnavailable
	for i, r := range results {
		outcomes := len(r.Steps)
		if r.Err != nil {
			outcomes++
		}
		if n := len(b.Actors[i].Messages); outcomes > n {
			return fmt.Errorf("the handler has returned %d outcomes for %d messages", outcomes, n)
		} else if outcomes > 0 || r.Wait > 0 {
			idle = nil
		}
	}
	return idle
}

// Ended implements plan.Calls.
func (b *backlog) Ended(now time.Time, id uint64, result any, err error) {
	queues, unavailable := b.running[id], errors.Is(err, ErrUnavailable)
	delete(b.running, id)
	if !unavailable {
		b.unavailable = 0
	} else if b.resume.IsZero() {
		b.unavailable = unavailableBackoff.Next(b.unavailable)
		b.resume = now.Add(b.unavailable)
	}
	results, _ := result.([]Result)
	dropped := err == nil && !b.admit(queues, results)
	if dropped {
		b.o.rt.CountRetried(b.o.plan.Node, errNoRoomForResult)
	}
	for _, q := range queues {
		switch {
		case unavailable, dropped:
			b.offer(q)
		case err == nil:
			b.done = append(b.done, q)
		case len(queues) == 1 && len(q.actor.Messages) == 1:
			q.result, b.done, q.alone = &Result{Err: err}, append(b.done, q), max(q.alone, 1)
		default:
			q.alone = len(q.actor.Messages)
			b.offer(q)
		}
	}
}

// Finishable implements plan.Calls.
func (b *backlog) Finishable(time.Time) bool { return len(b.done) > 0 || b.sweepDue || b.broken != nil }

// Finish implements plan.Calls. The steps of a result and its error take a call each, because the task rolls back a call that fails.
func (b *backlog) Finish(now time.Time) error {
	if b.broken != nil {
		return b.broken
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
	b.offer(q)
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

func (b *backlog) finishWithoutHandler(q *queue) error {
	o, p := b.o, q.messages[0]
	shortcut, err := o.shortcutFor(&p.Message)
	if err == nil && p.skipped {
		shortcut, err = (*operator).skipped, o.rt.LetGo(o.plan.Node)
	}
	if err == nil && shortcut != nil {
		if err = shortcut(o, &p.Message); err == nil {
			err = b.forgetSkip(p.Offset)
		}
		if err == nil {
			err = b.remove(q, 1)
		}
	}
	b.offer(q)
	return err
}

func (b *backlog) finishSteps(q *queue) error {
	r, n := q.result, len(q.result.Steps)
	if slices.ContainsFunc(q.messages[:n], func(p *pending) bool { return p.skipped }) {
		b.offer(q)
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
		r.Err, r.Wait = topology.Permanent(violation), 0
	default:
		r.Err, r.Wait, q.alone = nil, 0, n
	}
	if r.Steps = nil; r.Err != nil || r.Wait > 0 && len(q.messages) > 0 {
		b.done = append(b.done, q)
	} else {
		b.offer(q)
	}
	return nil
}

func (b *backlog) finishWait(now time.Time, q *queue) {
	if m, cause := &q.messages[0].Message, q.result.Err; cause != nil {
		if q.failures, q.retried = q.failures+1, cause; !m.noticed {
			b.o.notice(m, mailbox.Retrying, cause)
		}
	}
	b.backOff(q, now.Add(q.result.Wait))
}

func (b *backlog) finishError(now time.Time, q *queue) error {
	o, m, cause := b.o, &q.messages[0].Message, q.result.Err
	q.failures++
	if hasAttempts := o.inline == nil && q.failures < o.Attempts; hasAttempts && !isPermanent(cause) && !o.failsCall(m, cause) {
		o.rt.CountRetried(o.plan.Node, cause)
		b.backOff(q, now.Add(o.Backoff.Delay(q.failures-1)))
		return nil
	}
	err := o.fail(m, cause)
	if retry, ok := errors.AsType[*plan.RetryError](err); ok {
		q.retried = cause
		return b.retryLater(q, now.Add(retry.After))
	}
	switch {
	case errors.Is(err, errBlocks):
		return b.block(q, cause)
	case err == nil:
		err = b.remove(q, 1)
	}
	b.offer(q)
	return err
}

package batch

// The commands of operators. Each is one step with its reply, and its result is remembered by its request id, also if it is a refusal:
// a skip that has found nothing to skip must not find something when it is sent again.
//
// Only an edit and a delete wait for the actor's earlier messages, and not even they if the actor is blocked, because they are there to
// repair it. One that waits has a second row, by which it is found and carried out if its actor is blocked before its turn. Otherwise it
// would overwrite the repair, long after its sender has given up.
//
// All blocked actors of a partition are retried or skipped a portion for each command, so the task keeps nothing of that pass.

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// outcome is what a command has come to. Its actors are resumed last, because a rollback would not restore their queues.
type outcome struct {
	mailbox.Result
	resumed []string
	skip    bool
}

func refuse(format string, args ...any) outcome {
	return outcome{Result: mailbox.Result{Refusal: string(errorText(fmt.Sprintf(format, args...)))}}
}

// routeCommand carries a command out, or has it wait for its turn.
func (o *operator) routeCommand(m *Message, rec *record.Record, parked mailbox.Parked) error {
	b, verb := o.backlog, m.Command().Verb
	changesState, isBusy := verb == mailbox.Edit || verb == mailbox.Delete, parked.Waiting > 0 || b.has(m.ID)
	if !changesState || !isBusy || b.standsStill(m.ID, parked) {
		return o.command(m, o.carryOut)
	}
	row := rowOf(rec)
	if err := o.system.Put(mailbox.CommandKey(m.ID, m.Offset), row); err != nil {
		return err
	}
	if parked.Waiting > 0 {
		return b.park(m, row, parked)
	}
	return b.add(m.Offset, row, nil)
}

// standsStill reports whether an actor is blocked. One that keeps its queue runs again after a start, before its row says so.
func (b *backlog) standsStill(id string, p mailbox.Parked) bool {
	return p.Blocked && (p.Stored || slices.Contains(b.backingOff, b.queues[id]))
}

// commandInTurn finishes a command that has waited, unless it has gone ahead.
func (o *operator) commandInTurn(m *Message) error {
	key := mailbox.CommandKey(m.ID, m.Offset)
	if _, waits, err := o.system.Get(key); err != nil || !waits {
		return err
	}
	if err := o.system.Delete(key); err != nil {
		return err
	}
	return o.command(m, o.carryOut)
}

// commandsAhead carries out the commands that wait for an actor, which is about to be blocked at an offset.
func (o *operator) commandsAhead(id string, failed record.Offset) error {
	var stopped error
	err := o.system.Range(mailbox.CommandKey(id, failed), mailbox.CommandKey(id, noOffset), false, func(key, row []byte) bool {
		stopped = o.commandAhead(key, slices.Clone(row))
		return stopped == nil
	})
	if err != nil {
		return err
	}
	return stopped
}

func (o *operator) commandAhead(key, row []byte) error {
	rec, err := mailbox.DecodeWaiting(key, row)
	if err != nil {
		return err
	}
	m := &Message{Offset: rec.Offset}
	if err := m.Decode(&rec); err != nil {
		return err
	}
	if err := o.system.Delete(key); err != nil {
		return err
	}
	return o.command(m, func(m *Message) (outcome, error) {
		is, err := o.carryOut(m)
		is.IsBlocked = true
		return is, err
	})
}

// skipCommand finishes a command that `millstream app skip` has named.
func (o *operator) skipCommand(m *Message) error {
	if err := o.system.Delete(mailbox.CommandKey(m.ID, m.Offset)); err != nil {
		return err
	}
	return o.command(m, func(*Message) (outcome, error) { return refuse("the command was skipped on request"), nil })
}

// command replies with what do makes of a command, or with what it has made of it before.
func (o *operator) command(m *Message, do func(*Message) (outcome, error)) error {
	reply := mailbox.Reply{Note: mailbox.NoteCommand}
	if first, seen, err := o.rememberedRequest(&m.Message); err != nil {
		return err
	} else if seen {
		if reply.Payload = first.Reply; first.Digest != m.CommandDigest() {
			reply.Status, reply.Payload = mailbox.Conflict, nil
		}
		o.rt.CountSkipped(o.plan.Node, plan.WhyDuplicate)
		return o.replyToClient(m, reply)
	}
	is, err := do(m)
	if err != nil {
		return err
	}
	if reply.Payload = is.Encode(); m.RequestID != "" {
		if err := o.keepRequest(m, mailbox.OK, reply.Payload); err != nil {
			return err
		}
	}
	if err := o.replyToClient(m, reply); err != nil {
		return err
	}
	return o.backlog.resumeActors(is.resumed, is.skip)
}

func (o *operator) rememberedRequest(m *mailbox.Message) (first mailbox.Request, seen bool, err error) {
	if m.RequestID == "" {
		return first, false, nil
	}
	row, seen, err := o.system.Get(mailbox.RequestKey(m))
	if err == nil && seen {
		first, err = mailbox.DecodeRequest(slices.Clone(row))
	}
	return first, seen, err
}

func (o *operator) carryOut(m *Message) (is outcome, err error) {
	switch c := m.Command(); c.Verb {
	case mailbox.Inspect:
		q, err := mailbox.ReadQueue(o.system, m.ID, o.backlog.unfinishedOf(m.ID))
		if is.Queue = &q; q.Failure == nil {
			q.Retrying = o.backlog.retriedFailure(m.ID)
		}
		return is, err
	case mailbox.ListBlocked:
		page, err := mailbox.ReadBlocked(o.system, o.backlog.tally.Blocked, max(0, c.At.From), c.Limit)
		is.Blocked, page.Blocks = &page, o.backlog.tally.Blocks
		return is, err
	case mailbox.Retry, mailbox.Skip:
		return o.unblock(m.ID, c)
	case mailbox.RetryAll, mailbox.SkipAll:
		return o.unblockPortion(c)
	case mailbox.Edit, mailbox.Delete:
		return o.replaceState(m, c)
	case mailbox.Resend:
		return o.resend(m, c)
	default:
		return refuse("the application's build does not know the command %.40q", c.Verb), nil
	}
}

func (b *backlog) unfinishedOf(id string) mailbox.Unfinished {
	return func(visit func(*mailbox.Message, record.Offset) error) error {
		if !b.has(id) {
			return nil
		}
		for _, p := range b.queues[id].messages {
			if err := visit(&p.Message.Message, p.Offset); err != nil {
				return err
			}
		}
		return nil
	}
}

// retriedFailure returns nil unless an actor's first message has failed, and its policy tries it again.
func (b *backlog) retriedFailure(id string) *mailbox.Failure {
	q := b.queues[id]
	if q == nil || q.retryCause == nil || len(q.messages) == 0 {
		return nil
	}
	return describeFailure(&q.messages[0].Message, q.retryCause)
}

func (o *operator) unblock(id string, c mailbox.Command) (outcome, error) {
	switch parked, err := o.backlog.parked(id); {
	case err != nil:
		return outcome{}, err
	case !o.backlog.standsStill(id, parked):
		return refuse("the actor is not blocked"), nil
	case c.Offset != nil && *c.Offset != parked.From:
		return refuse("the actor is blocked at offset %d, and not at %d", parked.From, *c.Offset), nil
	}
	return outcome{mailbox.Result{Actors: 1}, []string{id}, c.Verb == mailbox.Skip}, nil
}

// unblockPortion covers only the failures that its sender has listed, or else those that existed when the pass began. So no actor loses
// two messages to one pass.
func (o *operator) unblockPortion(c mailbox.Command) (outcome, error) {
	b, at, is := o.backlog, c.At, outcome{skip: c.Verb == mailbox.SkipAll}
	if at.UpTo == 0 {
		at.UpTo = b.tally.Blocks
	}
	var found []string
	first := mailbox.OrderedKey(mailbox.BlockedPrefix, int64(max(at.From, b.firstBlocked)))
	next, err := mailbox.VisitBlocked(o.system, first, sweepRows, func(f *mailbox.Failure) {
		if f.Number <= at.UpTo {
			found = append(found, f.ID)
		}
	})
	if err != nil {
		return is, err
	}
	for _, id := range found {
		if parked, err := b.parked(id); err != nil {
			return is, err
		} else if b.standsStill(id, parked) {
			is.resumed, is.Actors = append(is.resumed, id), is.Actors+1
		}
	}
	if next == nil {
		return is, nil
	}
	from, _, err := mailbox.SplitOrderedKey(next)
	is.Next = &mailbox.Progress{From: record.Offset(from), UpTo: at.UpTo}
	return is, err
}

func (b *backlog) resumeActors(ids []string, skip bool) error {
	for _, id := range ids {
		was, err := b.parked(id)
		if err != nil {
			return err
		}
		if skip && !was.Stored { // its queue would forget the skip in a crash
			b.skips[was.From] = true
			if err := b.o.system.Put(mailbox.OrderedKey(mailbox.SkipPrefix, int64(was.From)), mailbox.AppendState(nil, 0, nil)); err != nil {
				return err
			}
		}
		if err := b.resumeActor(id, was, skip); err != nil {
			return err
		}
		b.o.rt.ForgetRejections()
	}
	return nil
}

// loadSkips precedes the loading of the messages.
func (b *backlog) loadSkips() error {
	var err error
	for from := []byte{mailbox.SkipPrefix}; from != nil && err == nil; {
		from, err = scan(b.o.system, from, []byte{mailbox.SkipPrefix + 1}, func(key, _ []byte) error {
			offset, _, err := mailbox.SplitOrderedKey(key)
			b.skips[record.Offset(offset)] = true
			return err
		})
	}
	return err
}

func (b *backlog) forgetSkip(offset record.Offset) error {
	if !b.skips[offset] {
		return nil
	}
	delete(b.skips, offset)
	return b.o.system.Delete(mailbox.OrderedKey(mailbox.SkipPrefix, int64(offset)))
}

// replaceState edits or deletes. A blocked actor stays blocked.
func (o *operator) replaceState(m *Message, c mailbox.Command) (outcome, error) {
	parked, err := o.backlog.parked(m.ID)
	if err != nil {
		return outcome{}, err
	}
	_, state, err := o.state(m.ID)
	if err != nil {
		return outcome{}, err
	}
	if c.StateVersion != "" && c.StateVersion != mailbox.StateVersion(state) {
		return refuse("the state has changed since it was read"), nil
	}
	done := outcome{Result: mailbox.Result{Actors: 1, IsBlocked: o.backlog.standsStill(m.ID, parked)}}
	if c.Verb == mailbox.Delete {
		return done, o.deleteActor(m.ID)
	}
	if err := o.checkState(state, m.Payload); err != nil {
		is := refuse("%v", err)
		is.BadState = true
		return is, nil
	}
	return done, o.states.Put(o.keyOf(m.ID), mailbox.AppendState(nil, o.nowMs(), m.Payload))
}

func (o *operator) checkState(stored, state []byte) (err error) {
	defer func() { // a panic of the type's serde would restart the task at this command for ever
		if reason := recover(); reason != nil {
			err = fmt.Errorf("panic: %v", reason)
		}
	}()
	switch {
	case len(state) > mailbox.MaxStateBytes:
		return fmt.Errorf("it has %d bytes, and the limit for actors is %d", len(state), mailbox.MaxStateBytes)
	case o.CheckState != nil:
		return o.CheckState(append([]byte{}, state...))
	case o.StateFormat == "json" && !json.Valid(state):
		return errors.New("it is not JSON")
	case o.StateFormat == "json" && dropsPythonNotes(stored, state):
		return errDropsPythonNotes
	}
	return nil
}

var errDropsPythonNotes = errors.New(`it lacks the object "$millstream", in which the stored state has Python's secrets, private ` +
	`attributes, time zones or bounds. Copy that from the stored state, or write "$millstream": {} to drop them`)

// dropsPythonNotes reports whether an edit omits what the Python package keeps beside a state's fields: see its _notes.py. A worker
// cannot tell that afterwards, because most states have no notes.
func dropsPythonNotes(stored, edited []byte) bool {
	return len(pythonNotes(stored)) > 0 && pythonNotes(edited) == nil
}

// pythonNotes returns nil unless a state has an object for them.
func pythonNotes(state []byte) map[string]json.RawMessage {
	var fields, notes map[string]json.RawMessage
	if json.Unmarshal(state, &fields) != nil || json.Unmarshal(fields["$millstream"], &notes) != nil {
		return nil
	}
	return notes
}

// deleteActor removes the state and the timers. The message of a timer that has fired then counts as cancelled.
func (o *operator) deleteActor(id string) error {
	timers, err := o.timersOf(id)
	if err != nil {
		return err
	}
	for _, t := range timers {
		if err := o.system.Delete(mailbox.DueKey(id, t)); err != nil {
			return err
		}
	}
	if err := o.putTimers(id, nil); err != nil {
		return err
	}
	return o.states.Delete(o.keyOf(id))
}

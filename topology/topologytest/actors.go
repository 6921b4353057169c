package topologytest

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// actorCallTimeout is how long a call waits on the driver's clock.
const actorCallTimeout = 5 * time.Minute

// maxInstantCommits bounds the commits in a row that take no time. Beyond it, tasks with actors wait for the clock, so that a test of
// an endless exchange of messages gets control back.
const maxInstantCommits = 500

// actorCalls is what the driver knows of calls to actors.
type actorCalls struct {
	started int
	replies map[string]mailbox.Reply // by token
}

// ActorCall is a call to an actor that may not have its reply yet.
type ActorCall[R any] struct {
	d     *Driver
	topic string
	token string
	info  serde.Info
	serde serde.Serde[R]
}

// CallActor calls an actor as a client does, and waits for the reply; see ActorCall.Wait. t may be a method.
func CallActor[S, M, R any](d *Driver, t actor.Type[S, M, R], id string, message M) (R, error) {
	d.t.Helper()
	return StartCall(d, t, id, message, "").Wait()
}

// StartCall calls an actor, and runs what follows without moving the clock. requestID may be empty.
func StartCall[S, M, R any](d *Driver, t actor.Type[S, M, R], id string, message M, requestID string) ActorCall[R] {
	d.t.Helper()
	d.actors.started++
	topic := mailbox.RepliesTopic(d.topo.App(), t.Name)
	c := ActorCall[R]{d, topic, strconv.Itoa(d.actors.started), serde.Info{Topic: mailbox.SerdeTopic(topic, t.Method)}, t.Reply}
	post(d, t, mailbox.Message{Kind: mailbox.Call, ID: id, RequestID: requestID, Token: []byte(c.token)}, message)
	return c
}

// SendActor sends a message to an actor as a client that wants no reply, and runs what follows.
func SendActor[S, M, R any](d *Driver, t actor.Type[S, M, R], id string, message M) {
	d.t.Helper()
	post(d, t, mailbox.Message{Kind: mailbox.Send, ID: id}, message)
}

func post[S, M, R any](d *Driver, t actor.Type[S, M, R], m mailbox.Message, message M) {
	d.t.Helper()
	if !slices.ContainsFunc(d.topo.Graph().Mailboxes, func(m *plan.Mailbox) bool { return m.Type == t.Name }) {
		d.t.Fatalf("topologytest: topology %s has no actor type %q", d.topo.App(), t.Name)
	}
	if err := mailbox.CheckID(m.ID); err != nil {
		d.t.Fatalf("topologytest: %v", err)
	}
	topic := mailbox.Topic(d.topo.App(), t.Name)
	m.Method, m.TimeMs = t.Method, d.now.UnixMilli()
	m.Payload = encode(d, mailbox.SerdeTopic(topic, t.Method), false, t.Message, message, false)
	SendRaw(d, topic, m.Record())
}

// Done reports whether the call has its outcome.
func (c ActorCall[R]) Done() bool {
	c.d.t.Helper()
	r, ok := c.reply()
	return ok && r.Status.Final()
}

// Wait returns the reply, and advances the clock until there is one. Errors: fault.ActorFailed if the handler has failed, or with an
// *actor.Refusal in its chain; fault.InvalidRecord for a message that the actor cannot take; fault.RequestIDReused; fault.AppNotRunning
// if the call has stopped its task; fault.RequestTimedOut after five minutes, or at once if the actor is blocked. After the last two, Wait
// may be called again.
func (c ActorCall[R]) Wait() (reply R, err error) {
	d := c.d
	d.t.Helper()
	r, ok := c.reply()
	for start := d.now; !ok || r.Status == mailbox.Retrying; r, ok = c.reply() {
		if r.Note == mailbox.NoteBlocked {
			delete(d.actors.replies, c.token)
			return reply, fault.New(fault.RequestTimedOut, "the actor is blocked by a failed message: %s", r.Payload)
		}
		waited := d.now.Sub(start)
		if waited >= actorCallTimeout {
			return reply, errors.Join(fault.New(fault.RequestTimedOut, "no reply after %s: %s", actorCallTimeout, r.Payload), d.failure)
		}
		d.Advance(max(time.Millisecond, (waited / 100).Truncate(time.Millisecond)))
	}
	switch r.Status {
	case mailbox.OK:
		reply, _, err = serde.Decode(c.serde, r.Payload, c.info)
		return reply, err
	case mailbox.Refused:
		return reply, fault.New(fault.ActorFailed, "%w", &actor.Refusal{Reason: string(r.Payload)})
	case mailbox.BadMessage:
		return reply, fault.New(fault.InvalidRecord, "%s", r.Payload)
	case mailbox.Conflict:
		return reply, fault.New(fault.RequestIDReused, "%s", r.Payload)
	case mailbox.Stopped:
		delete(d.actors.replies, c.token)
		return reply, fault.New(fault.AppNotRunning, "%s", r.Payload)
	}
	return reply, fault.New(fault.ActorFailed, "%s", r.Payload)
}

func (c ActorCall[R]) reply() (mailbox.Reply, bool) {
	d := c.d
	d.t.Helper()
	d.settle()
	for _, raw := range d.unread(c.topic) {
		r, err := mailbox.DecodeReply(&raw.Record)
		was, seen := d.actors.replies[string(r.Token)]
		switch {
		case err != nil:
			d.t.Fatalf("topologytest: %v", err)
		case !seen || !was.Status.Final():
			d.actors.replies[string(r.Token)] = r
		case r.Status.Final():
			d.t.Errorf("topologytest: call %s has two replies", r.Token)
		}
	}
	r, ok := d.actors.replies[c.token]
	return r, ok
}

// ActorTimers returns the due times of an actor's pending timers, by name and in UTC.
func ActorTimers[S, M, R any](d *Driver, t actor.Type[S, M, R], id string) map[string]time.Time {
	d.t.Helper()
	due := map[string]time.Time{}
	if row, ok := d.row(mailbox.SystemStore(t.Name), mailbox.TimersKey(id)); ok {
		timers, err := mailbox.DecodeTimers(row)
		if err != nil {
			d.t.Fatalf("topologytest: %v", err)
		}
		for _, timer := range timers {
			due[timer.Name] = time.UnixMilli(timer.DueMs).UTC()
		}
	}
	return due
}

// Skip does what `millstream app skip` does: the record at an offset goes to the dead-letter topic instead of being processed. A task
// that has stopped learns of it at Restart.
func (d *Driver) Skip(topic string, p record.Partition, offset record.Offset) {
	d.t.Helper()
	span := task.Span{From: offset, To: offset + 1}
	for _, r := range d.tasks {
		if !r.over && r.id.Partition == p && slices.Contains(d.topo.Graph().Subs[r.id.Sub].SourceTopics(), topic) {
			d.deliver(r, task.Skip{Topic: topic, Span: span})
			d.settle()
			return
		}
	}
	at := d.log.offsets[inputPartition{topic, p}]
	at.note, _ = task.NoteSkip(at.note, at.next, span)
	d.log.offsets[inputPartition{topic, p}] = at
}

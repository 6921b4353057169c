package batch

import (
	"errors"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// Process implements plan.Chain.
func (o *operator) Process(rec *record.Record) error {
	m := &o.message
	o.position.outdated = true
	if m.Offset != rec.Offset {
		m.Offset, m.noticed, o.actor.Attempt = rec.Offset, false, 0
	}
	err := m.Decode(rec)
	if err == nil {
		err = o.checkAddress(m, rec)
	}
	if err != nil {
		if m.Kind.FromClient() && !errors.Is(err, fault.UnsupportedVersion) {
			return o.rt.DeadLetter(plan.StageDecode, o.plan.Source, err)
		}
		return o.rt.Refuse(plan.StageDecode, o.plan.Source, err)
	}
	o.count(o.plan.Source, o.plan.Node)
	if err := mailbox.CheckSize("a message", mailbox.Size(m.Payload, m.Headers)); err != nil && !m.IsCommand() {
		return o.failOversized(m, Undecodable(err))
	}
	o.raise(&o.streamMs, m.TimeMs)
	if m.RequestID != "" {
		o.requests.saw(min(m.TimeMs, o.nowMs()), o.KeepRequests)
	}
	return o.route(m, rec)
}

// route finishes a valid message, or has it wait behind the others of its actor.
func (o *operator) route(m *Message, rec *record.Record) error {
	parked, err := o.backlog.parked(m.ID)
	if err != nil {
		return err
	}
	if m.IsCommand() {
		return o.routeCommand(m, rec, parked)
	}
	isParked := parked.Waiting > 0
	waits := isParked || o.backlog.has(m.ID)
	if m.Kind.FromClient() || !waits { // whether a timer or an expiry still applies depends on the messages before it
		if shortcut, err := o.shortcutFor(m); err != nil {
			return err
		} else if shortcut != nil {
			return shortcut(o, m)
		}
	}
	if m.Kind.FromClient() { // a caller need not wait for a blocked actor to learn this
		if err := o.checkMethod(m); err != nil {
			return o.fail(m, err)
		}
	}
	o.backlog.tellRetried(m)
	switch {
	case isParked && m.Kind == mailbox.Expire: // each search for expired states would add one
		return nil
	case isParked:
		return o.backlog.park(m, rowOf(rec), parked)
	case waits || o.inline == nil:
		return o.backlog.add(rec.Offset, rowOf(rec), nil)
	}
	return o.handleInline(m, rec)
}

func rowOf(rec *record.Record) []byte {
	return mailbox.AppendUnfinished(make([]byte, 0, record.RecordSize(rec)+8), rec)
}

// checkAddress rejects a message whose actor does not live in this task.
func (o *operator) checkAddress(m *Message, rec *record.Record) error {
	if err := mailbox.CheckID(m.ID); err != nil {
		return err
	}
	if n := o.info.Partitions; n > 1 && record.PartitionFor(rec.Key, n) != o.rt.Partition() {
		return fault.New(fault.InvalidRecord, "the message is not in the partition of its actor").
			WithHint("do not write to a mailbox or add partitions to it; feed the actors from another topic")
	}
	return nil
}

// shortcut finishes a message without the handler.
type shortcut func(*operator, *Message) error

// shortcutFor returns nil if a message needs the handler. It changes nothing.
func (o *operator) shortcutFor(m *Message) (shortcut, error) {
	switch {
	case m.IsCommand():
		return (*operator).commandInTurn, nil
	case m.Kind == mailbox.Read:
		return (*operator).read, nil
	case m.Kind == mailbox.Expire:
		return (*operator).expire, nil
	case m.Kind == mailbox.Timer:
		if timers, err := o.timersOf(m.ID); err != nil || timers.indexOf(m) < 0 {
			return (*operator).dropTimer, err
		}
	case m.RequestID != "":
		if _, seen, err := o.system.Get(mailbox.RequestKey(&m.Message)); err != nil || seen {
			return (*operator).repeatReply, err
		}
	}
	return nil, nil
}

// read replies with the state and the timers.
func (o *operator) read(m *Message) error {
	timers, err := o.timersOf(m.ID)
	if err != nil {
		return err
	}
	_, state, err := o.state(m.ID)
	if err != nil {
		return err
	}
	reply := mailbox.Reply{Payload: state}
	if state == nil {
		reply.Status = mailbox.NoState
	}
	if len(state)+len(mailbox.AppendTimers(nil, timers)) <= maxReadBytes {
		reply.Timers = timers
	} else {
		reply = mailbox.Reply{Status: mailbox.BadMessage, Payload: []byte("the state and the timers do not fit into one reply: query the store")}
	}
	return o.replyToClient(m, reply)
}

// maxReadBytes leaves room for the key and the token in a batch of Kafka's default size.
const maxReadBytes = 1000 << 10

func (o *operator) handleInline(m *Message, rec *record.Record) (err error) {
	a := &o.actor
	a.ID, a.Attempt = m.ID, a.Attempt+1
	if _, a.State, err = o.state(m.ID); err != nil {
		return err
	}
	r := Result{Err: o.checkMethod(m)}
	if r.Err == nil {
		r = o.inline(o.rt.Context(), o.rt.Now(), a)
	}
	if r.Err == nil {
		if r.Err, err = o.apply(a, &r, nil); r.Err == nil {
			return err
		}
	}
	if err := o.fail(m, r.Err); !errors.Is(err, errBlocks) {
		return err
	}
	q, err := o.backlog.enqueue(rec.Offset, rowOf(rec), nil)
	if err != nil {
		return err
	}
	return o.backlog.block(q, r.Err)
}

// failOversized fails a message that exceeds the limit. It blocks nobody: it fits into no row, and no handler would ever get it.
func (o *operator) failOversized(m *Message, cause error) error {
	if err := o.fail(m, cause); !errors.Is(err, errBlocks) {
		return err
	}
	if err := o.rt.DeadLetter(plan.StageDecode, o.plan.Node, cause); err != nil {
		return err
	}
	return o.abandon(m, cause)
}

package batch

import (
	"cmp"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// sendCommitInterval is the commit interval after a send, whose receiver sees it only when it is committed. It is not 0, so that an
// endless exchange of messages does not take a whole core.
const sendCommitInterval = 5 * time.Millisecond

// apply carries out the steps of a result, or none of them if it returns a violation. Any other error ends the task. before, if not
// nil, is called with the index of each step.
func (o *operator) apply(a *Actor, r *Result, before func(step int)) (violation, err error) {
	usesTimers, accepted := a.Messages[0].Kind == mailbox.Timer, false
	for i := range r.Steps {
		usesTimers, accepted = usesTimers || len(r.Steps[i].Timers) > 0, accepted || !r.Steps[i].Refused
	}
	var timers timerList
	if usesTimers {
		if timers, err = o.timersOf(a.ID); err != nil {
			return nil, err
		}
		timers = timers.without(a.Messages[0])
	}
	if violation := o.check(a, r, timers); violation != nil {
		return violation, nil
	}
	for i := range r.Steps {
		if before != nil {
			before(i)
		}
		if err := o.applyStep(a.Messages[i], &r.Steps[i], &timers); err != nil {
			return nil, err
		}
	}
	if usesTimers {
		err = o.putTimers(a.ID, timers)
	}
	if err != nil || !accepted {
		return nil, err
	}
	return nil, o.putState(a, r)
}

// putState stores a changed state. One that can expire is always written, because its row has the time of the last message.
func (o *operator) putState(a *Actor, r *Result) error {
	state := r.State
	if !r.Changed {
		state = a.State
	}
	switch {
	case !r.Changed && o.ExpireAfter == 0, state == nil && a.State == nil:
		return nil
	case state == nil:
		return o.states.Delete(o.keyOf(a.ID))
	}
	o.row = mailbox.AppendState(o.row[:0], o.nowMs(), state)
	return o.states.Put(o.keyOf(a.ID), o.row)
}

func (o *operator) applyStep(m *Message, s *Step, timers *timerList) error {
	if s.Refused {
		o.rt.CountSkipped(o.plan.Node, plan.WhyRefused)
		return o.respond(m, mailbox.Refused, errorText(string(s.Reply)))
	}
	for _, send := range s.Sends {
		next := mailbox.Message{Kind: mailbox.Tell, Method: send.Method, Payload: send.Payload, Tag: send.Tag}
		if send.Ask {
			next.Kind = mailbox.Ask
		}
		if err := o.send(m, send.To, &next); err != nil {
			return err
		}
	}
	for _, e := range s.Emits {
		sink := o.sinkOf(e)
		o.raise(&o.emittedMs, m.TimeMs)
		o.emitted = record.Record{TimestampMs: m.TimeMs, Key: e.Key, Value: e.Value, Headers: e.Headers}
		if err := o.write(sink, cmp.Or(sink.Topic, e.Topic), &o.emitted); err != nil {
			return err
		}
	}
	for _, t := range s.Timers {
		if err := o.changeTimer(m.ID, timers, t); err != nil {
			return err
		}
	}
	return o.respond(m, mailbox.OK, s.Reply)
}

func (o *operator) sinkOf(e Emit) *plan.Node { return cmp.Or(o.plan.Emits[e.Topic], o.plan.EmitsAny) }

// respond gives the outcome of a message to whoever waits for it, and keeps it for a repeated request.
func (o *operator) respond(m *Message, s mailbox.Status, payload []byte) error {
	if m.RequestID != "" {
		if err := o.keepRequest(m, s, payload); err != nil {
			return err
		}
	}
	switch m.Kind {
	case mailbox.Call:
		return o.replyToClient(m, mailbox.Reply{Status: s, Payload: payload})
	case mailbox.Ask:
		return o.send(m, m.From, &mailbox.Message{Kind: mailbox.Response, Method: m.Method, Payload: payload, Tag: m.Tag, Status: s})
	}
	return nil
}

func (o *operator) replyToClient(m *Message, reply mailbox.Reply) error {
	reply.Token = m.Token
	if m.Method != "" {
		reply.Note = mailbox.NoteMethod
	}
	o.emitted = reply.Record(m.ID, o.nowMs())
	o.rt.CommitEarly(0)
	return o.write(o.plan.Replies, o.plan.Replies.Topic, &o.emitted)
}

// send completes and posts a message that cause has led to.
func (o *operator) send(cause *Message, to mailbox.Address, m *mailbox.Message) error {
	m.ID, m.From, m.TimeMs, m.Hops = to.ID, mailbox.Address{Type: o.Type, ID: cause.ID}, cause.TimeMs, cause.Hops+1
	if m.Hops > maxHops {
		m.TimeMs, m.Hops = o.nowMs(), 0
	}
	o.info.Hops = max(o.info.Hops, m.Hops)
	return o.post(to.Type, m)
}

// post writes a message to the mailbox of a type.
func (o *operator) post(actorType string, m *mailbox.Message) error {
	sink := o.plan.Sends[actorType]
	o.rt.CommitEarly(sendCommitInterval)
	return o.write(sink, sink.Topic, o.encoder.Encode(m))
}

func (o *operator) write(sink *plan.Node, topic string, r *record.Record) error {
	o.count(o.plan.Node, sink)
	return o.rt.Send(sink, topic, r)
}

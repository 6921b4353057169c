package batch

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// check returns why a result must not be applied, or nil. timers are the actor's, if the result changes any.
func (o *operator) check(a *Actor, r *Result, timers timerList) error {
	if r.Changed && len(r.State) > mailbox.MaxStateBytes {
		return fault.New(fault.RecordTooLarge, "the state has %d bytes, and the limit for actors is %d", len(r.State), mailbox.MaxStateBytes).
			WithHint("spread it over several actors, or drop what is old")
	}
	changes := 0
	for i := range r.Steps {
		if m := a.Messages[i]; m.Kind == mailbox.Ask && o.plan.Sends[m.From.Type] == nil {
			return fault.New(fault.UnknownActorType, "actor type %q has asked, and no longer takes replies", m.From.Type).
				WithHint("run the earlier topology until its mailboxes are empty, or skip the message")
		}
		if step := &r.Steps[i]; !step.Refused {
			if err := o.checkStep(a.Messages[i], step); err != nil {
				return err
			}
			changes += len(step.Timers)
		}
	}
	if len(timers)+changes > mailbox.MaxTimers {
		return checkTimerCount(timers, r.Steps)
	}
	return nil
}

func (o *operator) checkStep(m *Message, s *Step) error {
	bytes := 0
	for _, send := range s.Sends {
		if err := o.checkSend(send); err != nil {
			return err
		}
		bytes += len(send.Payload)
	}
	for _, e := range s.Emits {
		size := len(e.Key) + mailbox.Size(e.Value, e.Headers)
		if err := cmp.Or(o.checkTopic(e.Topic), mailbox.CheckSize("an emitted record", size)); err != nil {
			return err
		}
		if err := o.checkRejection(m, e); err != nil {
			return err
		}
		bytes += size
	}
	for _, t := range s.Timers {
		if err := cmp.Or(mailbox.CheckName("a timer name", t.Name), mailbox.CheckSize("a timer's message", len(t.Payload))); err != nil {
			return err
		}
		if err := o.checkTimerMethod(t); err != nil {
			return err
		}
		bytes += len(t.Payload)
	}
	if err := CheckFanOut(s, bytes); err != nil {
		return err
	}
	return mailbox.CheckSize("a reply", len(s.Reply))
}

// rejectedError is the failure of a message whose emitted record a topic has rejected.
type rejectedError struct{ error }

func (e rejectedError) Unwrap() error { return e.error }

// checkRejection fails an emit that its topic is known to reject. The task has learned that by trying: see task/rejection.go.
func (o *operator) checkRejection(m *Message, e Emit) error {
	o.emitted = record.Record{Key: e.Key, Value: e.Value, Headers: e.Headers}
	if err := o.rt.Rejection(m.ID, m.Offset, cmp.Or(o.sinkOf(e).Topic, e.Topic), &o.emitted); err != nil {
		return rejectedError{fmt.Errorf("emit to topic %q: %w", e.Topic, err)}
	}
	return nil
}

// CheckFanOut limits the number of a step's effects, and their bytes. Error: fault.PolicyViolation.
func CheckFanOut(s *Step, bytes int) error {
	const hint = "do a part of the work, and continue with a message to the same actor"
	switch {
	case len(s.Sends)+len(s.Emits)+len(s.Timers) > mailbox.MaxFanOut:
		return fault.New(fault.PolicyViolation, "one message causes more than %d sends, emits and timers", mailbox.MaxFanOut).WithHint(hint)
	case bytes > mailbox.MaxEffectBytes:
		return fault.New(fault.PolicyViolation, "one message causes more than %d MiB of sends, emits and timers", mailbox.MaxEffectBytes>>20).
			WithHint(hint)
	}
	return nil
}

func (o *operator) checkSend(s Send) error {
	if o.plan.Sends[s.To.Type] == nil {
		return fault.New(fault.UnknownActorType, "actor type %q sends to %.80q, which it has not declared", o.Type, s.To.Type).
			WithHint("define that type in the same application; in Go, also name it in actor.SendsTo")
	}
	replies := func(m *plan.Mailbox) bool { return m.Type == s.To.Type && m.Sends[o.Type] != nil }
	if s.Ask && !slices.ContainsFunc(o.graph.Mailboxes, replies) {
		return fault.New(fault.InvalidRequest, "actor type %q asks %q, and has not declared that it takes its replies", o.Type, s.To.Type)
	}
	if err := o.methodsOf(s.To.Type).Check(s.To.Type, s.Method); err != nil {
		return err
	}
	if s.Tag != "" {
		if err := mailbox.CheckName("a tag", s.Tag); err != nil {
			return err
		}
	}
	return cmp.Or(mailbox.CheckID(s.To.ID), mailbox.CheckSize("a message", len(s.Payload)))
}

func (o *operator) checkTopic(topic string) error {
	g := o.graph
	switch {
	case o.plan.Emits[topic] != nil:
		return nil
	case o.plan.EmitsAny == nil:
		return fault.New(fault.InvalidRequest, "actor type %q emits to topic %.250q, which it has not declared", o.Type, topic).
			WithHint("name the topic in actor.Emits or actor.Output")
	case slices.ContainsFunc(g.Stores, func(s *plan.Store) bool { return s.Changelog == topic }),
		slices.ContainsFunc(g.Nodes, func(n *plan.Node) bool { return n.Internal && n.Topic == topic }):
		return fault.New(fault.InvalidRequest, "actor type %q emits to the internal topic %q", o.Type, topic)
	}
	return plan.CheckTopicName(topic)
}

func checkTimerCount(timers timerList, steps []Step) error {
	names := map[string]bool{}
	for _, t := range timers {
		names[t.Name] = true
	}
	for _, step := range steps {
		if step.Refused {
			continue
		}
		for _, t := range step.Timers {
			if names[t.Name] = true; t.Cancel {
				delete(names, t.Name)
			}
		}
		if len(names) > mailbox.MaxTimers {
			return fault.New(fault.PolicyViolation, "the actor would have %d timers, and the limit is %d", len(names), mailbox.MaxTimers).
				WithHint("keep the due times in the state, and set one timer for the earliest")
		}
	}
	return nil
}

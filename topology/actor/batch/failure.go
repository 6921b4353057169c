package batch

import (
	"errors"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

var (
	errSkipped = errors.New("the message was skipped on request")
	errBlocks  = errors.New("the message blocks its actor")
)

// fail passes a message to the error policy, and tells its sender. Its result is that of plan.Runtime.Refuse, or errBlocks.
func (o *operator) fail(m *Message, cause error) error {
	stage := plan.StageProcess
	if _, rejected := errors.AsType[rejectedError](cause); rejected {
		stage = plan.StageProduce
		o.rt.UseRejection(m.ID, m.Offset)
	}
	if isUndecodable(cause) {
		switch stage = plan.StageDecode; m.Kind {
		case mailbox.Call, mailbox.Read:
			o.rt.CountSkipped(o.plan.Node, plan.WhyRefused)
			return o.replyToClient(m, mailbox.Reply{Status: mailbox.BadMessage, Payload: errorText(cause.Error())})
		case mailbox.Send:
			return o.rt.DeadLetter(stage, o.plan.Node, cause)
		}
	}
	if _, isUnknown := errors.AsType[methodError](cause); isUnknown && m.Kind == mailbox.Ask && o.plan.Sends[m.From.Type] != nil {
		o.rt.CountSkipped(o.plan.Node, plan.WhyRefused)
		return o.abandon(m, cause)
	}
	if o.failsCall(m, cause) {
		return o.failCall(m, cause)
	}
	err := o.rt.Refuse(stage, o.plan.Node, withOrigin(m, cause))
	switch _, retries := errors.AsType[*plan.RetryError](err); {
	case err == nil:
		return o.abandon(m, cause)
	case retries && !m.noticed:
		o.notice(m, mailbox.Retrying, cause)
	case retries, o.rt.Context().Err() != nil:
	case o.Block:
		return errBlocks
	default:
		o.notice(m, mailbox.Stopped, cause)
	}
	return err
}

// failsCall reports whether an error only goes to a caller. An outage of a schema registry or the end of the task is not the call's fault.
func (o *operator) failsCall(m *Message, cause error) bool {
	return o.FailCalls && m.Kind == mailbox.Call && !errors.Is(cause, serde.ErrUnavailable) && o.rt.Context().Err() == nil
}

func (o *operator) failCall(m *Message, cause error) error {
	o.rt.CountSkipped(o.plan.Node, plan.WhyFailedCall)
	o.rt.Contained(o.plan.Node, false, cause)
	if o.CallFailed != nil {
		o.CallFailed(mailbox.Position{Topic: o.plan.Source.Topic, Partition: o.rt.Partition(), Offset: m.Offset}, &m.Message, cause)
	}
	return o.abandon(m, cause)
}

// isUndecodable reports whether the payload is to blame for an error, and not a schema registry.
func isUndecodable(err error) bool {
	_, is := errors.AsType[undecodableError](err)
	return is && !errors.Is(err, serde.ErrUnavailable) && !errors.Is(err, serde.ErrUnusable)
}

// isPermanent reports whether another attempt is useless.
func isPermanent(err error) bool {
	var marked interface{ Permanent() }
	return errors.As(err, &marked) || isUndecodable(err)
}

// withOrigin adds what the offset in the mailbox does not tell.
func withOrigin(m *Message, err error) error {
	switch {
	case m.Source.Topic != "":
		return fmt.Errorf("input %s/%d@%d: %w", m.Source.Topic, m.Source.Partition, m.Source.Offset, err)
	case m.Kind == mailbox.Timer:
		return fmt.Errorf("timer %q: %w", m.Timer, err)
	case m.From.Type != "":
		return fmt.Errorf("message from actor type %q: %w", m.From.Type, err)
	}
	return err
}

// notice tells a caller why its reply is delayed.
func (o *operator) notice(m *Message, s mailbox.Status, cause error) {
	m.noticed = true
	o.tellCaller(&m.Message, mailbox.Reply{Status: s, Payload: errorText(cause.Error())})
}

// tellCaller writes a reply that is not final with the next commit, if somebody waits for the message.
func (o *operator) tellCaller(m *mailbox.Message, reply mailbox.Reply) {
	if reply.Token = m.Token; m.Kind == mailbox.Call {
		o.notices = append(o.notices, reply.Record(m.ID, o.nowMs()))
		o.rt.CommitEarly(0)
	}
}

// abandon finishes a message that has been skipped or has become a dead letter.
func (o *operator) abandon(m *Message, cause error) error {
	switch {
	case m.Kind == mailbox.Timer:
		timers, err := o.timersOf(m.ID)
		if err != nil {
			return err
		}
		return o.putTimers(m.ID, timers.without(m))
	case m.Kind == mailbox.Ask && o.plan.Sends[m.From.Type] == nil:
		return nil
	}
	return o.respond(m, mailbox.Failed, errorText(cause.Error()))
}

// Skipped finishes a record that the task has written to the dead-letter topic on request.
func (o *operator) Skipped(rec *record.Record) error {
	m := &Message{Offset: rec.Offset}
	if m.Decode(rec) != nil || o.checkAddress(m, rec) != nil {
		return nil // nobody can be told
	}
	if m.RequestID != "" {
		if waits, err := o.backlog.mayHaveRequest(mailbox.RequestKey(&m.Message)); err != nil || waits {
			return err // an unfinished message with the same request id decides the outcome
		}
	}
	return o.skipped(m)
}

// skipped abandons a message, unless it repeats a request whose outcome is known.
func (o *operator) skipped(m *Message) error {
	if m.IsCommand() {
		return o.skipCommand(m)
	}
	if m.Kind.FromClient() {
		if shortcut, err := o.shortcutFor(m); err != nil {
			return err
		} else if shortcut != nil {
			return shortcut(o, m)
		}
	}
	return o.abandon(m, errSkipped)
}

// errorText returns a text as replies carry it.
func errorText(text string) []byte {
	if len(text) > mailbox.MaxErrorBytes {
		text = text[:mailbox.MaxErrorBytes-len("…")] + "…"
	}
	return []byte(strings.ToValidUTF8(text, ""))
}

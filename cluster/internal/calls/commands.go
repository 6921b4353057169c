package calls

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

var _ call.Operator = Session{}

// ControlActors implements call.Operator.
func (c Session) ControlActors(ctx context.Context, command call.Command) (call.Outcome, error) {
	if command.RequestID == "" {
		command.RequestID = call.NewRequestID()
	}
	if err := command.Check(); err != nil {
		return call.Outcome{}, err
	}
	t, err := c.resolve(ctx, command.To.App, command.To.Type, access.Alter)
	if err != nil {
		return call.Outcome{}, err
	}
	if err := c.authorizeVerb(t, mailbox.Verb(command.Verb)); err != nil {
		return call.Outcome{}, err
	}
	if err := checkRunning(t.App, c.s.status(ctx, t.App).status); err != nil {
		return call.Outcome{}, err
	}
	control, which := c.controlOne, auditedID(command.To.ID)
	if command.All {
		control, which = c.controlAll, "all blocked"
	}
	outcome, err := control(ctx, t, command)
	if unknown, ok := errors.AsType[*call.UnknownOutcomeError](err); ok {
		err = &call.UnknownOutcomeError{RequestID: command.RequestID, Cause: unknown.Cause}
	}
	outcome.RequestID = command.RequestID
	c.audit(command.Verb+" actor", t.App,
		fmt.Sprintf("type %s, request %s, applied to %d, %s", t.Name, command.RequestID, outcome.Actors, which), err)
	return outcome, err
}

// authorizeVerb checks what a command needs beside alter on the application, which alone gives no access to its data.
func (c Session) authorizeVerb(t call.Type, verb mailbox.Verb) error {
	switch verb {
	case mailbox.Skip: // it copies a message to the dead-letter topic
		return c.authorize(access.Read, mailbox.Topic(t.App, t.Name))
	case mailbox.Edit, mailbox.Delete:
		return c.authorize(access.Write, resource(t.App, t.Name, access.Read).Name)
	}
	return nil
}

func (c Session) authorize(op access.Operation, topic string) error {
	if c.acls == nil {
		return nil
	}
	return c.acls.Authorize(c.who, op, access.Resource{Kind: access.Topic, Name: topic})
}

// auditedID names an actor by a digest, because its id is a record's key.
func auditedID(id string) string {
	if id == "" {
		return "any id"
	}
	return fmt.Sprintf("id with SHA-256 %x", sha256.Sum256([]byte(id)))
}

func (c Session) audit(operation, app, detail string, err error) {
	who := c.who
	if who.Principal == nil || c.s.c.Audit == nil {
		return
	}
	e := audit.Event{
		Kind: audit.Changed, User: who.Principal.Name, Door: who.Principal.Door, Remote: who.Remote, ClientID: who.ClientID,
		Operation: operation, Resource: "application", Name: app, Detail: detail,
	}
	if err != nil {
		e.Error = fault.CodeOf(err).Reason() // the text may quote a state
	}
	c.s.c.Audit(e)
}

func (c Session) controlOne(ctx context.Context, t call.Type, command call.Command) (call.Outcome, error) {
	order := mailbox.Command{
		Verb: mailbox.Verb(command.Verb), Offset: (*record.Offset)(command.IfOffset), StateVersion: command.IfStateVersion,
	}
	result, err := c.command(ctx, t, order.Message(command.To.ID, c.user, command.RequestID, append([]byte{}, command.State...)))
	switch {
	case err != nil:
		return call.Outcome{}, err
	case result.BadState:
		return call.Outcome{}, fault.New(fault.InvalidRecord, "%s cannot take the state: %s", command.To, result.Refusal)
	case result.Refusal != "":
		return call.Outcome{}, fault.New(fault.ConditionFailed, "nothing was changed: %s", result.Refusal).
			WithHint("`millstream actor describe` shows the actor as it is now")
	}
	return call.Outcome{Actors: result.Actors, Blocked: result.IsBlocked}, nil
}

// controlAll passes each partition in portions. Their request ids follow from the command's, so a retry repeats the replies of those
// that are done, and goes on after them.
func (c Session) controlAll(ctx context.Context, t call.Type, command call.Command) (outcome call.Outcome, _ error) {
	order := mailbox.Command{Verb: mailbox.RetryAll}
	if mailbox.Verb(command.Verb) == mailbox.Skip {
		order.Verb = mailbox.SkipAll
	}
	starts, err := c.firstPortions(ctx, t, command.AsOf)
	if err != nil {
		return outcome, err
	}
	for p := range record.Partition(t.Partitions) {
		for at, portion := starts[p], 0; at != nil; portion++ {
			order.At = *at
			requestID := fmt.Sprintf("%s %d", command.RequestID, portion)
			result, err := c.command(ctx, t, order.Message(mailbox.IDIn(p, t.Partitions), c.user, requestID, nil))
			if err == nil && result.Refusal != "" {
				err = fault.New(fault.ConditionFailed, "%s", result.Refusal)
			}
			if err != nil && outcome.Actors > 0 {
				err = &call.UnknownOutcomeError{Cause: fmt.Errorf("%d actors are done, and partition %d is not: %w", outcome.Actors, p, causeOf(err))}
			}
			if err != nil {
				return outcome, err
			}
			at, outcome.Actors = result.Next, outcome.Actors+result.Actors
		}
	}
	return outcome, nil
}

func causeOf(err error) error {
	if unknown, ok := errors.AsType[*call.UnknownOutcomeError](err); ok {
		return unknown.Cause
	}
	return err
}

// command delivers a mailbox.Command, and waits for its result.
func (c Session) command(ctx context.Context, t call.Type, m mailbox.Message) (mailbox.Result, error) {
	p, err := c.s.submit(c.who, t, m)
	if err != nil {
		return mailbox.Result{}, err
	}
	return p.result(ctx)
}

// result is Wait for a command.
func (p *Pending) result(ctx context.Context) (mailbox.Result, error) {
	payload, err := p.Wait(ctx)
	switch {
	case p.err != nil:
		return mailbox.Result{}, p.err
	case p.reply.Note != mailbox.NoteCommand:
		return mailbox.Result{}, fault.New(fault.UnsupportedVersion, "application %q runs an earlier build; nothing was changed", p.to.App).
			WithHint("upgrade it; `millstream app skip` works with every build")
	case p.reply.Status == mailbox.Conflict:
		return mailbox.Result{}, fault.New(fault.RequestIDReused, "the request id was used with another command").
			WithHint("use a new id for a new command")
	case err != nil:
		return mailbox.Result{}, err
	}
	return mailbox.DecodeResult(payload)
}

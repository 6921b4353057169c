package actor

import (
	"bytes"
	"context"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Context is an actor while it handles one message. It is valid until the handler returns, and on one goroutine at a time. As a
// context.Context, it ends when the task must stop at once, or at the Timeout.
//
// Values are encoded when they are passed. If one cannot be, or exceeds a limit, the message fails when the handler returns.
type Context[S, M, R any] struct {
	context.Context

	// State is the actor's state, or the zero value if it has none. Change it in place. An actor without a state gets one when the
	// handler leaves anything but the zero value here.
	State S

	effects
	definition *Definition[S, M, R]
	message    *batch.Message
	now        time.Time
	attempt    int
	exists     bool
}

// Address names an actor within its application.
type Address struct{ Type, ID string }

// ID is the id of the actor.
func (c *Context[S, M, R]) ID() string { return c.message.ID }

// Exists reports whether the actor had a state before this message, or what Create or Delete have made of that.
func (c *Context[S, M, R]) Exists() bool { return c.exists }

// Create stores State even if it stays the zero value. A value that its serde writes as null, such as a nil pointer, is never stored.
func (c *Context[S, M, R]) Create() { c.exists = true }

// Delete removes the state, and sets State to the zero value. Timers stay.
func (c *Context[S, M, R]) Delete() {
	var zero S
	c.State, c.exists = zero, false
}

// Reply sets the reply to a client's call or an actor's Ask; the last one counts. Without it, they get the zero value.
func (c *Context[S, M, R]) Reply(reply R) {
	if m := c.message; m.Kind == mailbox.Ask || m.Kind == mailbox.Call || m.RequestID != "" {
		c.step[0].Reply = encode(&c.effects, c.definition.typ.Reply, c.definition.infos.reply, reply)
	}
}

// SetTimer delivers a message to this actor at Now plus after, and no sooner than in a millisecond. It replaces a timer of the
// same name, even one that is already due. In a method, the message goes to that method; the function SetTimer names another.
func (c *Context[S, M, R]) SetTimer(name string, after time.Duration, message M) {
	c.SetTimerAt(name, c.now.Add(after), message)
}

// SetTimerAt is SetTimer with a point in time.
func (c *Context[S, M, R]) SetTimerAt(name string, due time.Time, message M) {
	t := &c.definition.typ
	payload := encode(&c.effects, t.Message, c.definition.infos.message, message)
	add(&c.effects, &c.step[0].Timers, batch.Timer{Name: name, Due: due, Method: t.Method, Payload: payload}, len(payload))
}

// CancelTimer removes a timer, if there is one of that name. Its message is not delivered, even if it is already due.
func (c *Context[S, M, R]) CancelTimer(name string) {
	add(&c.effects, &c.step[0].Timers, batch.Timer{Name: name, Cancel: true}, 0)
}

// Timer is the name of the timer that the message comes from, or "".
func (c *Context[S, M, R]) Timer() string { return c.message.Timer }

// Sender is the actor that the message comes from, or the zero value.
func (c *Context[S, M, R]) Sender() Address { return Address(c.message.From) }

// FromClient reports whether the message comes from a client, and not from within the application.
func (c *Context[S, M, R]) FromClient() bool { return c.message.Kind.FromClient() }

// User is the authenticated client that the message comes from, or "".
func (c *Context[S, M, R]) User() string { return c.message.User }

// RequestID is the request id of a client's message, or "".
func (c *Context[S, M, R]) RequestID() string { return c.message.RequestID }

// Null reports whether the message is null, such as a tombstone of an input. The handler then gets the zero value.
func (c *Context[S, M, R]) Null() bool { return c.message.Payload == nil && !c.FromClient() }

// Now is the wall clock shortly before the handler was called, or the driver's clock in a test.
func (c *Context[S, M, R]) Now() time.Time { return c.now }

// Attempt counts the tries of this message since the task started, from 1.
func (c *Context[S, M, R]) Attempt() int { return c.attempt }

// Meta returns the message's event time and headers, and the position of the input record from which it was derived. Topic is empty
// if there is none.
func (c *Context[S, M, R]) Meta() topology.Meta {
	m := c.message
	meta := topology.Meta{Time: time.UnixMilli(m.TimeMs), Topic: m.Source.Topic, Partition: m.Source.Partition, Offset: m.Source.Offset}
	if meta.Topic == "" {
		meta.Offset = -1
	}
	for _, h := range m.Headers {
		h.Value = bytes.Clone(h.Value)
		meta.Headers = append(meta.Headers, h)
	}
	return meta
}

// Sequence is the message's offset in the mailbox. It grows with each message of the actor, and is the same in every attempt, so with
// the id it makes an idempotency key for another service.
func (c *Context[S, M, R]) Sequence() int64 { return int64(c.message.Offset) }

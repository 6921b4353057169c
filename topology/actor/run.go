package actor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

func (d *Definition[S, M, R]) newHandler() batch.InlineHandler {
	c := &Context[S, M, R]{definition: d, effects: effects{app: d.mailbox.App(), asks: d.asks}}
	return c.run
}

// run implements batch.InlineHandler. It decodes the state for each message, so a failed handler leaves no change behind.
func (c *Context[S, M, R]) run(ctx context.Context, now time.Time, a *batch.Actor) (result batch.Result) {
	d := c.definition
	if containsPanics := d.blocks || d.failsCalls && a.Messages[0].Kind == mailbox.Call; containsPanics {
		defer recoverInto(&result)
	}
	if c.Context == nil { // a task has only one, which a goroutine of an earlier handler may still watch
		c.Context = ctx
	}
	c.message, c.now, c.attempt, c.exists = a.Messages[0], now, a.Attempt, a.State != nil
	c.reset()
	var err error
	if c.State, _, err = serde.Decode(d.typ.State, a.State, d.infos.state); err != nil {
		return batch.Result{Err: topology.Permanent(fmt.Errorf("decode the state: %w", err))}
	}
	if err := c.dispatch(); err != nil {
		if _, refused := errors.AsType[*Refusal](err); refused {
			return batch.Result{Steps: []batch.Step{{Refused: true, Reply: []byte(err.Error())}}}
		}
		return batch.Result{Err: err}
	}
	var state []byte
	if c.exists || !reflect.ValueOf(&c.State).Elem().IsZero() {
		state = withoutNotesKey(d.typ.State, encode(&c.effects, d.typ.State, d.infos.state, c.State))
	}
	if c.err != nil {
		return batch.Result{Err: topology.Permanent(c.err)}
	}
	return batch.Result{Steps: c.step[:], State: state, Changed: (state == nil) != (a.State == nil) || !bytes.Equal(state, a.State)}
}

// withoutNotesKey spells the key "$millstream" of a JSON state in another way, which means the same. As it is, it would be taken for the
// notes of a Python state, which SQL leaves out. A map may have any key of its messages.
func withoutNotesKey[S any](s serde.Serde[S], state []byte) []byte {
	const key, escaped = `"$millstream"`, `"\u0024millstream"`
	if !bytes.Contains(state, []byte(key)) || serde.Format(s) != "json" {
		return state
	}
	return bytes.ReplaceAll(state, []byte(key), []byte(escaped))
}

// recoverInto makes a panic the error of a message. It must be deferred.
func recoverInto(result *batch.Result) {
	if reason := recover(); reason != nil {
		*result = batch.Result{Err: topology.Permanent(&panicError{fmt.Sprint(reason), string(debug.Stack())})}
	}
}

// panicError is a panic of a handler.
type panicError struct{ reason, stack string }

func (e *panicError) Error() string { return "panic: " + e.reason }

// Stack is for the log.
func (e *panicError) Stack() string { return e.stack }

// Describe implements batch.Described.
func (e *panicError) Describe(f *mailbox.Failure) {
	f.Type, f.Traceback = "panic", e.stack[:min(len(e.stack), batch.MaxTracebackBytes)]
}

// dispatch decodes the message, and calls its handler.
func (c *Context[S, M, R]) dispatch() error {
	d, m := c.definition, c.message
	if m.Kind != mailbox.Response {
		message, err := d.decode(m)
		if err != nil {
			return batch.Undecodable(err)
		}
		return d.handle(c, message)
	}
	if handle := d.replies[methodKey{m.From.Type, m.Method}]; handle != nil {
		return handle(c)
	}
	return topology.Permanent(fault.New(fault.InvalidRequest, "no handler takes its reply").WithHint("add one with actor.OnReply"))
}

// decode never returns null for a client's message: a nil pointer would let any caller make the handler panic.
func (d *Definition[S, M, R]) decode(m *batch.Message) (message M, err error) {
	if !m.Kind.FromClient() {
		message, _, err = serde.Decode(d.typ.Message, m.Payload, d.infos.message)
		return message, err
	}
	payload := m.Payload
	if len(payload) == 0 {
		if _, none := any(message).(None); none {
			return message, nil
		}
		payload = []byte{}
	}
	message, err = d.typ.Message.Decode(payload, d.infos.message)
	if isNull := serde.IsNull(d.typ.Message); err == nil && isNull != nil && isNull(message) {
		err = fault.New(fault.InvalidRecord, "the message is null")
	}
	return message, err
}

package actor

import (
	"bytes"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Scope is the Context of a handler, whatever its types.
type Scope interface{ scope() *effects }

// effects collects what a handler does, until it has returned.
type effects struct {
	app  string
	asks map[methodKey]handlerSource // the types and methods whose replies have a handler

	step  [1]batch.Step
	bytes int    // of its sends, emits and timers
	arena []byte // has all encoded values
	err   error  // the first; nothing is collected after it

	receiver     methodKey // of the last send
	receiverInfo serde.Info
}

func (e *effects) scope() *effects { return e }

// maxKeptBytes is the size up to which a task keeps the buffers of one message for the next.
const maxKeptBytes = 64 << 10

func (e *effects) reset() {
	s := &e.step[0]
	if len(e.arena) > maxKeptBytes {
		e.arena, *s = nil, batch.Step{}
	}
	*s = batch.Step{Sends: s.Sends[:0], Emits: s.Emits[:0], Timers: s.Timers[:0]}
	e.arena, e.bytes, e.err = e.arena[:0], 0, nil
}

// encode returns nil for null, and after an error. The bytes are valid until reset.
func encode[T any](e *effects, s serde.Serde[T], info serde.Info, v T) []byte {
	if e.err == nil {
		e.err = needSerde(s, "value")
	}
	if e.err != nil {
		return nil
	}
	from := len(e.arena)
	all, err := serde.Encode(s, e.arena, info, v)
	if e.err = err; err != nil || all == nil {
		return nil
	}
	e.arena = all
	return all[from:len(all):len(all)]
}

// add collects an effect. Checking the fan-out here keeps a runaway loop from taking all memory.
func add[T any](e *effects, all *[]T, effect T, bytes int) {
	if e.err == nil {
		*all, e.bytes = append(*all, effect), e.bytes+bytes
		e.err = batch.CheckFanOut(&e.step[0], e.bytes)
	}
}

// Tell sends a message to an actor, of the handler's own type or of one that is declared with SendsTo or OnReply. For a type with
// methods, to is the method.
func Tell[S, M, R any](ctx Scope, to Type[S, M, R], id string, message M) {
	post(ctx.scope(), batch.Send{To: mailbox.Address{Type: to.Name, ID: id}, Method: to.Method}, to.Message, message)
}

// Ask is Tell with a reply, which arrives later at the handler given to OnReply. Other messages are handled meanwhile. tag comes back
// with the reply, to tell several apart; it may be empty.
func Ask[S, M, R any](ctx Scope, to Type[S, M, R], id string, message M, tag string) {
	e := ctx.scope()
	if e.asks[to.key()] == nil && e.err == nil {
		e.err = fault.New(fault.InvalidRequest, "%s is asked, and no handler takes its reply", to.key()).
			WithHint("add one with actor.OnReply, or use actor.Tell")
	}
	post(e, batch.Send{To: mailbox.Address{Type: to.Name, ID: id}, Method: to.Method, Ask: true, Tag: tag}, to.Message, message)
}

func post[M any](e *effects, s batch.Send, codec serde.Serde[M], message M) {
	s.Payload = encode(e, codec, e.messageInfo(methodKey{s.To.Type, s.Method}), message)
	add(e, &e.step[0].Sends, s, len(s.Payload))
}

func (e *effects) messageInfo(to methodKey) serde.Info {
	if e.receiver != to {
		e.receiver, e.receiverInfo = to, infosOf(e.app, to.actorType, to.method).message
	}
	return e.receiverInfo
}

// Emit writes a record with the message's event time to a topic that is declared with Emits or Output. A serde that the topic lacks is
// the built-in one, or else JSON.
func Emit[K, V any](ctx Scope, t topology.Topic[K, V], key K, value V) {
	EmitRecord(ctx, t, topology.Record[K, V]{Key: key, Value: value})
}

// EmitRecord is Emit with headers and null marks. The record's time and position are ignored.
func EmitRecord[K, V any](ctx Scope, t topology.Topic[K, V], r topology.Record[K, V]) {
	e, out := ctx.scope(), batch.Emit{Topic: t.Name}
	if !r.NullKey {
		out.Key = encode(e, orDefault(t.Key), serde.Info{Topic: t.Name, IsKey: true}, r.Key)
	}
	if !r.NullValue {
		out.Value = encode(e, orDefault(t.Value), serde.Info{Topic: t.Name}, r.Value)
	}
	for _, h := range r.Headers {
		h.Value = bytes.Clone(h.Value)
		out.Headers = append(out.Headers, h)
	}
	add(e, &e.step[0].Emits, out, len(out.Key)+mailbox.Size(out.Value, out.Headers))
}

package actor

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Handler handles one message of one actor. If it returns an error, nothing that it has done with ctx takes effect. A Refusal goes
// to the sender, and any other error to the error policy. Tasks call it at the same time, for different actors.
type Handler[S, M, R any] func(ctx *Context[S, M, R], message M) error

// Definition is an actor type, or one of its methods, in a topology that is being built.
type Definition[S, M, R any] struct {
	*sharedDefinition
	typ      Type[S, M, R]
	infos    infos
	handle   Handler[S, M, R]
	replies  map[methodKey]func(*Context[S, M, R]) error // by what was asked
	isMethod bool                                        // it comes from Handle
}

// sharedDefinition is what the methods of a type have in common.
type sharedDefinition struct {
	mailbox *topology.Mailbox
	methods map[string]handlerSource    // nil: the type has none
	asks    map[methodKey]handlerSource // where the replies go

	failsCalls, blocks bool
}

func newSharedDefinition() *sharedDefinition {
	return &sharedDefinition{asks: map[methodKey]handlerSource{}}
}

func newDefinition[S, M, R any](shared *sharedDefinition, t Type[S, M, R], handle Handler[S, M, R]) *Definition[S, M, R] {
	return &Definition[S, M, R]{sharedDefinition: shared, typ: t, handle: handle, replies: map[methodKey]func(*Context[S, M, R]) error{}}
}

// Define adds an actor type to a topology, which then runs with topology.ExactlyOnce. Its actors get messages from Feed, from other
// actors, from their timers, and from clients.
func Define[S, M, R any](b *topology.Builder, t Type[S, M, R], handle Handler[S, M, R], opts ...Option) *Definition[S, M, R] {
	d := newDefinition(newSharedDefinition(), t, handle)
	newHandler := d.newHandler
	if handle == nil {
		newHandler = nil // Build reports it
	}
	d.define(b, settingsOf(t, opts), newHandler)
	return d
}

func settingsOf[S, M, R any](t Type[S, M, R], opts []Option) settings {
	s := settings{Config: batch.Config{Type: t.Name, StateFormat: serde.Format(t.State)}, faults: []error{t.checkSerdes()}}
	for _, o := range opts {
		o.apply(&s)
	}
	if s.InFlight == 0 && s.needConcurrent != "" {
		s.faults = append(s.faults, fmt.Errorf("the option %s needs Concurrent", s.needConcurrent))
	}
	if t.Method != "" {
		s.faults = append(s.faults, fmt.Errorf("%q is a method: give its type to DefineMethods, and the method to Handle", t.Method))
	}
	return s
}

// define adds the type's mailbox.
func (d *Definition[S, M, R]) define(b *topology.Builder, s settings, newHandler func() batch.InlineHandler) {
	d.failsCalls, d.blocks = s.FailCalls, s.Block
	s.CheckState = func(state []byte) error { return checkEdit(d.typ.State, state, d.infos.state) }
	switch {
	case newHandler == nil:
	case s.InFlight == 0:
		s.Inline = newHandler
	default: // each batch has one message
		s.Handle = func(ctx context.Context, b *batch.Batch) ([]batch.Result, error) {
			return []batch.Result{newHandler()(ctx, b.Now, &b.Actors[0])}, nil
		}
	}
	d.mailbox = batch.Define(b, s.Config)
	d.infos = infosOf(d.mailbox.App(), d.typ.Name, "")
	d.mailbox.Report(errors.Join(s.faults...))
}

// Feed sends each record of the streams to the actor whose id is its key. The streams may be partitioned in any way. A record without
// a key is skipped and counted; one without a value is delivered, see Context.Null.
//
// For a result of Handle, every record goes to that method. Otherwise the header "ms-method" names the method, if the type has any.
func (d *Definition[S, M, R]) Feed(streams ...topology.Stream[string, M]) *Definition[S, M, R] {
	for _, s := range streams {
		if d.isMethod {
			topology.ToMethod(s, d.mailbox, d.typ.Message, d.typ.Method)
		} else {
			batch.Feed(d.mailbox, s, d.typ.Message)
		}
	}
	return d
}

// Output returns the records that the handler emits to t as a stream, partitioned by their keys. They go through a repartition topic;
// t only gives the name and the serdes, and is not written unless the stream is sent To it.
func Output[S, M, R, K, V any](d *Definition[S, M, R], t topology.Topic[K, V]) topology.Stream[K, V] {
	t.Key, t.Value = orDefault(t.Key), orDefault(t.Value)
	return topology.FromMailbox(d.mailbox, t)
}

// Response is the outcome of an Ask. Each Ask gets exactly one.
type Response[R any] struct {
	From  string // the id of the actor that was asked
	Tag   string // as given to Ask
	Value R      // the zero value if the actor has not replied
	Err   error  // the message has had no effect: a *Refusal, or fault.ActorFailed if it was skipped or became a dead letter
}

// OnReply lets the actors of d Ask and Tell those of a type, and sets the handler for their replies. It is like the Handler in every
// other way. With methods, each one that is asked needs an OnReply, on any one Definition of the asking type.
func OnReply[S, M, R, S2, M2, R2 any](
	d *Definition[S, M, R], from Type[S2, M2, R2], handle func(ctx *Context[S, M, R], r Response[R2]) error,
) {
	if !d.mailbox.SendsTo(from.Name, true) || handle == nil || d.asks[from.key()] != nil {
		asked := strings.TrimSuffix(from.Name+"."+from.Method, ".")
		d.mailbox.Report(fmt.Errorf("OnReply for %q must be called once, with a function, and before Build", asked))
		return
	}
	info := infosOf(d.mailbox.App(), from.Name, from.Method).reply
	d.asks[from.key()] = d
	d.replies[from.key()] = func(c *Context[S, M, R]) (err error) {
		m := c.message
		r := Response[R2]{From: m.From.ID, Tag: m.Tag}
		switch m.Status {
		case mailbox.OK:
			if r.Value, _, err = serde.Decode(from.Reply, m.Payload, info); err != nil {
				return batch.Undecodable(err)
			}
		case mailbox.Refused:
			r.Err = &Refusal{Reason: string(m.Payload)}
		default:
			r.Err = fault.New(fault.ActorFailed, "%s", m.Payload)
		}
		return handle(c, r)
	}
}

func checkTopic[K, V any](t topology.Topic[K, V]) error {
	return errors.Join(needSerde(orDefault(t.Key), "keys of topic "+t.Name), needSerde(orDefault(t.Value), "values of topic "+t.Name))
}

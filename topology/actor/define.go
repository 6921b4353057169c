package actor

import (
	"context"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Handler handles one message of one actor. If it returns an error, nothing that it has done with ctx takes effect. A Refusal goes
// to the sender, and any other error to the error policy. Tasks call it at the same time, for different actors.
type Handler[S, M, R any] func(ctx *Context[S, M, R], message M) error

// Definition is an actor type in a topology that is being built.
type Definition[S, M, R any] struct {
	typ     Type[S, M, R]
	mailbox *topology.Mailbox
	infos   infos
	handle  Handler[S, M, R]
	replies map[string]func(*Context[S, M, R]) error // by the type that was asked
	asks    map[string]bool                          // the keys of replies

	failsCalls, blocks bool
}

// Define adds an actor type to a topology, which then runs with topology.ExactlyOnce. Its actors get messages from Feed, from other
// actors, from their timers, and from clients.
func Define[S, M, R any](b *topology.Builder, t Type[S, M, R], handle Handler[S, M, R], opts ...Option) *Definition[S, M, R] {
	d := &Definition[S, M, R]{typ: t, handle: handle, replies: map[string]func(*Context[S, M, R]) error{}, asks: map[string]bool{}}
	s := settings{Config: batch.Config{Type: t.Name, StateFormat: serde.Format(t.State)}, faults: []error{t.checkSerdes()}}
	for _, o := range opts {
		o.apply(&s)
	}
	d.failsCalls, d.blocks = s.FailCalls, s.Block
	s.CheckState = func(state []byte) error { return checkEdit(t.State, state, d.infos.state) }
	switch {
	case handle == nil: // Build reports it
	case s.InFlight == 0:
		s.Inline = func() batch.InlineHandler { return d.newContext().run }
	default:
		s.Handle = d.handleBatch
	}
	if s.InFlight == 0 && s.needConcurrent != "" {
		s.faults = append(s.faults, fmt.Errorf("the option %s needs Concurrent", s.needConcurrent))
	}
	d.mailbox = batch.Define(b, s.Config)
	d.infos = infosOf(d.mailbox.App(), t.Name)
	d.mailbox.Report(errors.Join(s.faults...))
	return d
}

// Feed sends each record of the streams to the actor whose id is its key. The streams may be partitioned in any way. A record without
// a key is skipped and counted; one without a value is delivered, see Context.Null.
func (d *Definition[S, M, R]) Feed(streams ...topology.Stream[string, M]) *Definition[S, M, R] {
	for _, s := range streams {
		batch.Feed(d.mailbox, s, d.typ.Message)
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
// other way.
func OnReply[S, M, R, S2, M2, R2 any](
	d *Definition[S, M, R], from Type[S2, M2, R2], handle func(ctx *Context[S, M, R], r Response[R2]) error,
) {
	if !d.mailbox.SendsTo(from.Name, true) || handle == nil || d.asks[from.Name] {
		d.mailbox.Report(fmt.Errorf("OnReply for %q must be called once, with a function, and before Build", from.Name))
		return
	}
	info := infosOf(d.mailbox.App(), from.Name).reply
	d.asks[from.Name] = true
	d.replies[from.Name] = func(c *Context[S, M, R]) (err error) {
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

// handleBatch implements batch.Handler, for batches of one message.
func (d *Definition[S, M, R]) handleBatch(ctx context.Context, b *batch.Batch) ([]batch.Result, error) {
	return []batch.Result{d.newContext().run(ctx, b.Now, &b.Actors[0])}, nil
}

func checkTopic[K, V any](t topology.Topic[K, V]) error {
	return errors.Join(needSerde(orDefault(t.Key), "keys of topic "+t.Name), needSerde(orDefault(t.Value), "values of topic "+t.Name))
}

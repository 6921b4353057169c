package actor

// A method is a Type with a name in Method, and with message and reply types of its own. So every function that takes a Type takes a
// method too. Each method has a Definition, and all Definitions of a type share its mailbox, its state and its options:
//
//	DefineMethods → Definition for bytes    feeds records that name their method in a header
//	Handle        → Definition of a method  decodes its messages, and runs its handler
//
// A router picks the Definition for each message. A reply goes to the one that was given to OnReply.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// NewTypeWithMethods returns a type whose messages and replies are those of its methods: see NewMethod and DefineMethods.
func NewTypeWithMethods[S any](name string) Type[S, None, None] { return NewType[S, None, None](name) }

// NewMethod returns a method of a type, with the message type M and the reply type R. Its name has 1 to 64 letters, digits, '_' and '-'.
// Call, Send, Tell, Ask, OnReply and package topologytest take it in place of the type. Its serdes are chosen as by NewType.
func NewMethod[M, R, S, M0, R0 any](of Type[S, M0, R0], name string) Type[S, M, R] {
	return Type[S, M, R]{Name: of.Name, Method: name, State: of.State, Message: losslessDefault[M](), Reply: losslessDefault[R]()}
}

// DefineMethods is Define for a type with methods, each of which gets its handler from Handle. FailCalls and BlockOnError apply unless
// there is NoContainment. The result's Feed takes records whose header "ms-method" names the method, and passes their bytes on.
func DefineMethods[S, M, R any](b *topology.Builder, t Type[S, M, R], opts ...Option) *Definition[S, []byte, None] {
	s := settingsOf(t, opts)
	if s.NeedsMethods = true; !s.isUncontained {
		s.FailCalls, s.Block = true, true
	}
	whole := Type[S, []byte, None]{Name: t.Name, State: t.State, Message: serde.Bytes, Reply: losslessDefault[None]()}
	d := newDefinition(newSharedDefinition(), whole, nil)
	d.methods = map[string]handlerSource{}
	d.define(b, s, func() batch.InlineHandler {
		return (&router{definition: d.sharedDefinition, whole: d, handlers: map[handlerSource]batch.InlineHandler{}}).run
	})
	return d
}

// Handle sets the handler of a method, for a result of DefineMethods. The Feed of its own result sends every record to that method.
//
// With a Type in place of a method, it sets the handler of the messages without a method. That lets an existing type gain methods.
func Handle[S, M0, R0, M, R any](of *Definition[S, M0, R0], method Type[S, M, R], handle Handler[S, M, R]) *Definition[S, M, R] {
	method.State = of.typ.State
	d := newDefinition(of.sharedDefinition, method, handle)
	d.infos, d.isMethod = infosOf(d.mailbox.App(), method.Name, method.Method), true
	err := method.checkSerdes()
	switch {
	case d.methods == nil:
		err = errors.New("it needs a type from DefineMethods, not from Define")
	case method.Name != of.typ.Name:
		err = fmt.Errorf("it belongs to the type %q", method.Name)
	case handle == nil:
		err = errors.New("it has no handler")
	case d.mailbox.AddMethod(method.Method):
		d.methods[method.Method] = d
	default:
		err = errors.New("it is added after Build")
	}
	if err != nil {
		d.mailbox.Report(fmt.Errorf("method %q: %w", method.Method, err))
	}
	return d
}

// SetTimer is Context.SetTimer for any method of the actor's own type. The names of timers are shared by all methods.
func SetTimer[S, M0, R0, M, R any](ctx *Context[S, M0, R0], method Type[S, M, R], name string, after time.Duration, message M) {
	SetTimerAt(ctx, method, name, ctx.now.Add(after), message)
}

// SetTimerAt is SetTimer with a point in time.
func SetTimerAt[S, M0, R0, M, R any](ctx *Context[S, M0, R0], method Type[S, M, R], name string, due time.Time, message M) {
	e := &ctx.effects
	if own := ctx.definition.typ.Name; method.Name != own && e.err == nil {
		e.err = fault.New(fault.InvalidRequest, "actor type %q sets a timer for the type %q", own, method.Name).
			WithHint("set it for a method of the actor's own type, which can Tell the other")
	}
	payload := encode(e, method.Message, e.messageInfo(method.key()), message)
	add(e, &e.step[0].Timers, batch.Timer{Name: name, Due: due, Method: method.Method, Payload: payload}, len(payload))
}

// methodKey identifies a method, or with an empty one a type.
type methodKey struct{ actorType, method string }

func (t Type[S, M, R]) key() methodKey { return methodKey{t.Name, t.Method} }

func (k methodKey) String() string {
	if k.method == "" {
		return fmt.Sprintf("actor type %q", k.actorType)
	}
	return fmt.Sprintf("method %q of actor type %q", k.method, k.actorType)
}

// handlerSource is a Definition, whatever its types.
type handlerSource interface {
	newHandler() batch.InlineHandler
}

// router runs the handlers of a type with methods, one at a time.
type router struct {
	definition *sharedDefinition
	whole      handlerSource
	handlers   map[handlerSource]batch.InlineHandler // those that have been used
}

// run implements batch.InlineHandler. Package batch has checked the method.
func (r *router) run(ctx context.Context, now time.Time, a *batch.Actor) batch.Result {
	m := a.Messages[0]
	source := r.definition.methods[m.Method]
	if m.Kind == mailbox.Response {
		if source = r.definition.asks[methodKey{m.From.Type, m.Method}]; source == nil {
			source = r.whole // it reports that no handler takes the reply
		}
	}
	if r.handlers[source] == nil {
		r.handlers[source] = source.newHandler()
	}
	return r.handlers[source](ctx, now, a)
}

package actor

import (
	"errors"
	"reflect"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Type is an actor type with the Go types of its state, messages and replies. Declare it once, as a package variable: topologies,
// callers and tests use the same value.
type Type[S, M, R any] struct {
	Name    string // 1 to 64 letters, digits, '_' and '-'; unique in the application
	State   serde.Serde[S]
	Message serde.Serde[M]
	Reply   serde.Serde[R]
	Method  string // "": it is the type itself; see NewMethod
}

// None is the state of actors that have none, or the reply of those that give none.
type None = struct{}

// NewType returns a type with the built-in serdes of S, M and R, and JSON where there is none. A type with unexported fields, which
// JSON would drop, gets no serde unless they are tagged `json:"-"`; Build reports that.
func NewType[S, M, R any](name string) Type[S, M, R] {
	return Type[S, M, R]{Name: name, State: losslessDefault[S](), Message: losslessDefault[M](), Reply: losslessDefault[R]()}
}

// WithSerdes returns the type with other serdes. nil keeps the one that is there.
func (t Type[S, M, R]) WithSerdes(state serde.Serde[S], message serde.Serde[M], reply serde.Serde[R]) Type[S, M, R] {
	if state != nil {
		t.State = state
	}
	if message != nil {
		t.Message = message
	}
	if reply != nil {
		t.Reply = reply
	}
	return t
}

// Store is the store with the states by id, for queries such as topology.Get and for topologytest.Store.
func (t Type[S, M, R]) Store() topology.Store[string, S] {
	return topology.KV(mailbox.StateStore(t.Name), serde.String, t.State)
}

// Check reports an invalid name or a missing serde. Error: fault.InvalidRequest.
func (t Type[S, M, R]) Check() error {
	return errors.Join(mailbox.CheckType(t.Name), mailbox.CheckMethod(t.Method), t.checkSerdes())
}

func (t Type[S, M, R]) checkSerdes() error {
	return errors.Join(needSerde(t.State, "state"), needSerde(t.Message, "message"), needSerde(t.Reply, "reply"))
}

// infos is what the serdes of a type are told in an application.
type infos struct{ state, message, reply serde.Info }

func infosOf(app, actorType, method string) infos {
	return infos{
		state:   serde.Info{Topic: app + "-" + mailbox.StateStore(actorType) + "-changelog"},
		message: serde.Info{Topic: mailbox.SerdeTopic(mailbox.Topic(app, actorType), method)},
		reply:   serde.Info{Topic: mailbox.SerdeTopic(mailbox.RepliesTopic(app, actorType), method)},
	}
}

// orDefault returns s, or else the built-in serde or JSON, or else nil.
func orDefault[T any](s serde.Serde[T]) serde.Serde[T] {
	if s == nil {
		s, _ = serde.ForOrJSON[T]()
	}
	return s
}

func needSerde[T any](s serde.Serde[T], what string) error {
	if s != nil {
		return nil
	}
	if field := hiddenField[T](); field != "" {
		return fault.New(fault.InvalidRequest, "JSON would lose the unexported field %s of the %s, a %s", field, what, reflect.TypeFor[T]()).
			WithHint("export it, tag it `json:\"-\"`, or name a serde with WithSerdes")
	}
	return fault.New(fault.InvalidRequest, "there is no serde for the %s, a %s", what, reflect.TypeFor[T]()).
		WithHint("export the fields of a struct for JSON, or name a serde")
}

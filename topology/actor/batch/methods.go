package batch

// A method is checked twice: when an actor sends a message or sets a timer, and when the message has its turn. The program may have
// changed in between, and clients and input records may name anything.

import (
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// methodError is the failure of a message whose method its type does not take.
type methodError struct{ error }

func (e methodError) Unwrap() error { return e.error }

// checkMethod returns why no handler may get a message, or nil.
func (o *operator) checkMethod(m *Message) error {
	if m.Kind == mailbox.Response { // its method is one of the type that was asked
		return nil
	}
	if err := mailbox.Methods(o.plan.Methods).Check(o.Type, m.Method); err != nil {
		return Undecodable(methodError{err})
	}
	return nil
}

func (o *operator) methodsOf(actorType string) mailbox.Methods {
	for _, m := range o.graph.Mailboxes {
		if m.Type == actorType {
			return m.Methods
		}
	}
	return nil
}

func (o *operator) checkTimerMethod(t Timer) error {
	if t.Cancel {
		return nil
	}
	if err := mailbox.Methods(o.plan.Methods).Check(o.Type, t.Method); err != nil {
		return err
	}
	if t.Method != "" && !o.rt.MayStoreWaiting() { // both formats came with the same release
		return fault.New(fault.UnsupportedVersion, "a timer for a method cannot be stored while a node may run release 0.3.0").
			WithHint("finish the upgrade of the cluster")
	}
	return nil
}

package broker

import (
	"time"

	"github.com/millstream-io/millstream/actors/controller"
)

// Directory returns the directory through which the broker finds the controller.
func (b *Broker) Directory() Directory { return b.c.Directory }

// Control sends the controller a request whose response is controller.Done. It does not block. done runs once; after a
// success, this node's metadata table already has the change.
func (b *Broker) Control(deadline time.Time, request any, done func(error)) {
	ask(b, deadline, request, func(_ controller.Done, err error) { done(err) })
}

// Upgrading returns fault.CoordinatorNotAvailable while a node still runs a build without transactions, and otherwise nil.
func (b *Broker) Upgrading() error { return upgrading(b.Table()) }

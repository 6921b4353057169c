package link

import (
	"context"
	"errors"

	"google.golang.org/grpc/mem"

	"github.com/millstream-io/millstream/proto/record"
)

// Carrier brings batches from one member to another. The link above it decides who is spoken to and what is sent; a
// carrier only connects, carries bytes in order, and says when a connection is lost.
type Carrier interface {
	// Serve begins to take connections and returns at once. Each lane of each goes to in.
	Serve(in Inbound)
	// Dial connects to a member and exchanges greetings on each lane. It returns what the member said on the control
	// lane. It blocks until ctx ends.
	Dial(ctx context.Context, to record.MemberID, mine *Greeting) (Conn, *Greeting, error)
	// Close ends what came in, stops to listen, and returns when no goroutine of the carrier is left.
	Close()
}

// Conn is a connection to a member.
type Conn interface {
	// Send hands a batch over and may block until there is room for it. One goroutine sends on a lane at a time.
	Send(l Lane, batch mem.BufferSlice) error
	// Done is closed when the connection has ended; Err says why then.
	Done() <-chan struct{}
	Err() error
	// Close ends the connection, releases whoever blocks in Send, and returns when no goroutine of it is left.
	Close()
}

// Inbound is the side of a link that hears others.
type Inbound struct{ h *hub }

// Greet judges who begins a lane. The greeting that it returns is the answer. An error is for the other side to read: the
// lane ends with it.
func (in Inbound) Greet(g *Greeting, from string) (*Visit, *Greeting, error) {
	return in.h.admit(g, from)
}

// Refused notes that somebody was turned away before a greeting.
func (in Inbound) Refused(from string, why error) {
	in.h.said.warn(in.h.o.Logger, "link refused", from, why)
}

// ErrNobodyListens is in the error of a Dial that has reached the machine of a member, and found no process there.
var ErrNobodyListens = errors.New("nobody listens")

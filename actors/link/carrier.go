package link

import (
	"context"
	"errors"

	"google.golang.org/grpc/mem"

	"github.com/millstream-io/millstream/proto/record"
)

// Carrier is the transport below a link. The link decides which nodes to connect and what to send; a carrier only connects,
// delivers batches in order, and reports lost connections.
type Carrier interface {
	// Serve starts accepting connections and returns at once. Every inbound lane is passed to in.
	Serve(in Inbound)
	// Dial connects to a node and exchanges greetings on each lane. It returns the node's greeting on the control lane. It blocks
	// at most until ctx ends.
	Dial(ctx context.Context, to record.MemberID, mine *Greeting) (Conn, *Greeting, error)
	// Close closes the listener and all inbound connections, and returns when the carrier's goroutines have exited.
	Close()
}

// Conn is a connection to a node.
type Conn interface {
	// Send hands a batch over and may block until there is room for it. One goroutine sends on a lane at a time.
	Send(l Lane, batch mem.BufferSlice) error
	// Done is closed when the connection has ended. Err then returns the reason.
	Done() <-chan struct{}
	Err() error
	// Close ends the connection, unblocks Send, and returns when the connection's goroutines have exited.
	Close()
}

// Inbound is the receiving side of a link.
type Inbound struct{ h *hub }

// Greet validates the greeting of a new lane and returns the response greeting. An error is sent to the dialer and ends the lane.
func (in Inbound) Greet(g *Greeting, from string) (*InboundLane, *Greeting, error) {
	return in.h.admit(g, from)
}

// Refused logs a connection that was rejected before its greeting.
func (in Inbound) Refused(from string, why error) {
	in.h.logLimiter.warn(in.h.o.Logger, "link refused", from, why)
}

// ErrNobodyListens is wrapped by the error of a Dial whose connection was rejected: the machine is up, but the process is not.
var ErrNobodyListens = errors.New("nobody listens")

package relay

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// The defaults of Options.
const (
	DefaultMaxBytes    = 64 << 20
	DefaultMaxRequests = 20_000
	DefaultMaxTakes    = 40_000
)

// Options configure a Relay. All fields except the limits are required.
type Options struct {
	Self   record.MemberID
	Port   broker.Inner   // the local broker
	System *actors.System // reaches the actors of other nodes
	Now    func() time.Time
	// MaxBytes bounds the bytes of records in flight to other nodes, and MaxRequests the forwarded requests without a response.
	MaxBytes    int64
	MaxRequests int64
	// MaxTakes bounds the takes that wait at other nodes. They are counted separately, so that they cannot starve other requests.
	MaxTakes int64
}

// Relay implements broker.Port for the whole cluster. Methods that it does not override go to the local broker. It is safe for
// concurrent use.
type Relay struct {
	broker.Inner
	o     Options
	calls atomic.Uint64 // the last id given to a cancelable request
	open  atomic.Int64  // requests pending at other nodes
	takes atomic.Int64  // takes pending there, not counted in open
	bytes atomic.Int64  // bytes of records in flight

	writes   [writeShards]writeShard
	commits  commitOrder
	gate     atomic.Pointer[protobufGate]
	draining atomic.Bool
	closed   atomic.Bool
	stopJobs context.CancelFunc // also ends the jobs of handlers that have crashed, which get no Stopping
}

var _ broker.Inner = (*Relay)(nil)

// New creates the relay of a node, and the handlers that serve the relays of other nodes. Call it once per actor system.
func New(o Options) (*Relay, error) {
	o.MaxBytes, o.MaxRequests = cmp.Or(o.MaxBytes, DefaultMaxBytes), cmp.Or(o.MaxRequests, DefaultMaxRequests)
	o.MaxTakes = cmp.Or(o.MaxTakes, DefaultMaxTakes)
	ctx, stopJobs := context.WithCancel(context.Background())
	o.System.Register(actors.Kind{Name: KindName, Restart: supervise.Task(), New: func(actors.Identity) actors.Actor {
		return &handler{port: o.Port, system: o.System, ctx: ctx, open: map[call]func(){}, takers: map[record.MemberID]map[call]bool{}}
	}})
	for n := range handlers {
		if _, err := o.System.Activate(KindName, strconv.Itoa(n), 1); err != nil {
			stopJobs()
			return nil, fmt.Errorf("start handler %d for forwarded requests: %w", n, err)
		}
	}
	r := &Relay{Inner: o.Port, o: o, stopJobs: stopJobs}
	r.calls.Store(uint64(o.Now().UnixNano())) // other nodes may still hold requests of the previous process
	return r, nil
}

// Drain shortens the time that writes wait for a leader, so that they do not hold up the node's shutdown. r may be nil.
func (r *Relay) Drain() {
	if r != nil {
		r.draining.Store(true)
	}
}

// Close stops all retries, which would fail since the node is closing, and cancels the jobs that run for other nodes.
// Other pending requests end with the actor system.
func (r *Relay) Close() {
	r.closed.Store(true)
	r.stopJobs()
}

// brokerRequest is a request to the broker of another node, or to the local broker.
type brokerRequest interface {
	// serve calls p. respond runs once, on any goroutine, with a message, nil, or an error. cancel ends the request early; it is
	// nil if the request cannot be canceled.
	serve(p broker.Inner, respond func(any)) (cancel func())
}

// call identifies a cancelable request. All other requests have the zero value.
type call struct {
	From record.MemberID
	ID   uint64
}

func (r *Relay) newCall() call { return call{r.o.Self, r.calls.Add(1)} }

// cancelTimeout is how long a node may take to cancel a request. After that, the request fails locally.
const cancelTimeout = time.Second

// ask sends a request to a node, and expects a response of type A. size is the bytes of records in the request. done runs exactly
// once.
func ask[A any](r *Relay, to route, size int, deadline time.Time, q any, done func(A, error)) {
	r.ask(to, size, deadline, q, func(m any, err error) {
		a, ok := m.(A)
		if !ok {
			err = unexpectedResponse(to.member, q, m, err)
		}
		done(a, err)
	})
}

// unexpectedResponse explains why m is not the response type that q expects. It returns err if m is nil.
func unexpectedResponse(by record.MemberID, q, m any, err error) error {
	switch m := m.(type) {
	case nil:
		return err
	case error:
		return m
	}
	return fault.New(fault.UnsupportedVersion, "node %d responds to %T with %T", by, q, m).
		WithHint("retry when all nodes run the same build")
}

// ask is the non-generic part of the function ask, so that it is not compiled for each response type.
func (r *Relay) ask(to route, size int, deadline time.Time, q any, done func(any, error)) {
	if here, ok := q.(brokerRequest); ok && to.member == r.o.Self { // local jobs do not come through here
		here.serve(r.Inner, func(m any) { done(m, nil) })
		return
	}
	if err := r.admit(to.member, size); err != nil {
		done(nil, unapplied.Mark(err))
		return
	}
	if named, ok := q.(routed); ok {
		q = named.on(to)
	}
	if to.at != (target{}) {
		done = r.unlessMoved(to, done)
	}
	r.forward(to, deadline, q, func(m any, err error) {
		r.open.Add(-1)
		r.bytes.Add(int64(-size))
		done(m, err)
	})
}

// askCancelable is ask for a cancelable request. After cancel, done runs soon, whatever the other node does.
func askCancelable[A any](r *Relay, to route, deadline time.Time, c call, q brokerRequest, done func(A, error)) (cancel func()) {
	if to.member == r.o.Self {
		return q.serve(r.Inner, func(m any) {
			a, _ := m.(A)
			err, _ := m.(error)
			done(a, err)
		})
	}
	var over atomic.Bool
	once := func(a A, err error) {
		if over.CompareAndSwap(false, true) {
			done(a, err)
		}
	}
	ask(r, to, 0, deadline, q, once)
	return func() {
		if over.Load() {
			return
		}
		r.forward(to, r.o.Now().Add(cancelTimeout), cancelRequest{c}, func(_ any, err error) {
			if err != nil { // else the response is on its way
				var none A
				once(none, err)
			}
		})
	}
}

// admit counts a forwarded request against the limits, or rejects it.
func (r *Relay) admit(to record.MemberID, size int) error {
	if n := r.open.Add(1); n > r.o.MaxRequests {
		r.open.Add(-1)
		return fault.New(fault.ThrottlingQuotaExceeded, "%d requests to other nodes are pending, the last to node %d", n-1, to).
			WithHint("retry later, or connect to the node that leads the partition")
	}
	if n := r.bytes.Add(int64(size)); n > r.o.MaxBytes && n > int64(size) {
		r.open.Add(-1)
		r.bytes.Add(int64(-size))
		return fault.New(fault.ThrottlingQuotaExceeded, "%d bytes of records are on their way to other nodes, at most %d may be",
			n-int64(size), r.o.MaxBytes).WithHint("retry later, or connect to the node that leads the partition")
	}
	return nil
}

func (r *Relay) handler(to route) actors.Ref {
	return r.o.System.On(to.member, KindName, strconv.Itoa(to.handler), actors.AnyEpoch)
}

package dispatch

// The Dispatcher is the side of the actor that callers see. It runs on their goroutines, and does what the actor must
// not: it waits, and it encodes the batches for other nodes. The actor only encodes the results that go back to them.
//
// Run offers a batch to the actor until it has a response. The actor responds to an offer in one of three ways:
//
//	Response   it chose this node, and the batch has been with a worker or in the queue
//	forwardTo  it chose another node; Run sends the batch there, and then has the actor release the route
//	noWorker   no node has a worker; Run waits for one, until workerWait after its start
//
// Example: node 1 has no worker, and node 2 has announced a capacity of 4. The offer gets forwardTo{2}. The worker on
// node 2 has just left, so the zero Response is back within a millisecond, and the release says to avoid node 2. The
// second offer gets noWorker. After 300 ms a worker joins node 1, which ends the wait, and the third offer gets its result.
//
// Special cases:
//   - A crash of the actor fails every open offer, and so does the backoff before its restart. Run treats that as
//     noWorker, so it does not spin, and the batch is not blamed.
//   - A frozen node keeps its connection, and its timeouts do not run. So Run gives up a forwarded batch when the node's
//     announcements have stopped.
//   - A batch whose context ends is not taken back. Its result is dropped, and the result's lease expires.

import (
	"context"
	"log/slog"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// workerWait is how long Run waits if no node has a worker.
const workerWait = time.Second

// Options holds a Dispatcher's dependencies. All but Memory are required.
type Options struct {
	Self   record.MemberID
	System *actors.System
	Peers  func() []record.MemberID // the other nodes; it must not block
	Logger *slog.Logger
	Now    func() time.Time // the clock of System
	Memory *budget.Pool     // for the batches that workers have; nil means no limit
}

// Request asks for the result of a batch. Field names are wire format.
type Request struct {
	Generation uint64
	Timeout    time.Duration
	Alone      bool             // the worker must have no other batch, so that its loss can be blamed on this one
	Waited     time.Duration    // set by Run
	Batch      *apiv1.WorkBatch `json:"-"`
}

// Response is the outcome of a Request. The zero value means that the batch should be sent again. Field names are wire format.
type Response struct {
	Result *apiv1.WorkResult `json:"-"`
	Took   time.Duration     // since the worker was sent the batch
	Lost   string            // how the worker was lost while it had the batch
	Lease  *Lease            `json:"-"` // of a large Result from a worker of this node
}

// Dispatcher has the workers of one node, and knows the capacity of the others. It is safe for concurrent use.
type Dispatcher struct {
	o       Options
	actor   actors.Ref
	view    atomic.Pointer[view]          // only the actor stores it
	changed atomic.Pointer[chan struct{}] // closed and replaced when a generation may have got a worker
}

// New registers and activates the actor. It ends with the actor system.
func New(o Options) (_ *Dispatcher, err error) {
	d := &Dispatcher{o: o}
	d.changed.Store(new(make(chan struct{})))
	restarts := supervise.Task()
	restarts.Restarts = math.MaxInt // without the actor, the tasks of this node would reach no worker of any node
	o.System.Register(actors.Kind{Name: kindName, Restart: restarts, New: d.newActor})
	d.actor, err = o.System.Activate(kindName, actorName, 1)
	return d, err
}

func (d *Dispatcher) newActor(actors.Identity) actors.Actor {
	return &actor{
		self: d.o.Self, memory: d.o.Memory.Limit(), now: time.Now, broadcast: d.broadcast, publish: d.view.Store, wake: d.wake,
		workers: map[connection]*worker{}, pools: map[uint64]*pool{}, routes: map[*offer]route{}, load: map[route]int{},
	}
}

// Run has a worker handle a batch, which it takes ownership of. It blocks while all workers are busy. It returns the zero Response when
// ctx ends, after a second without any worker, and if stale is closed before a worker has the batch.
func (d *Dispatcher) Run(ctx context.Context, stale <-chan struct{}, q Request) Response {
	q.Batch.Id = rand.Uint64() >> 11 // exact as a floating-point number
	bytes := int64(proto.Size(q.Batch))
	began, giveUp := time.Now(), time.After(workerWait)
	for {
		select {
		case <-ctx.Done():
			return Response{}
		case <-stale:
			return Response{}
		default:
		}
		changed := *d.changed.Load() // before the offer, so that a worker that joins after it ends the wait
		q.Waited = time.Since(began)
		r, routed := d.attempt(ctx, &offer{q, bytes})
		if r != (Response{}) {
			return r
		}
		if routed {
			continue
		}
		select {
		case <-changed:
		case <-stale:
		case <-ctx.Done():
		case <-giveUp:
			return Response{}
		}
	}
}

// attempt offers a batch once. routed reports whether a node was chosen for it.
func (d *Dispatcher) attempt(ctx context.Context, o *offer) (r Response, routed bool) {
	responses := make(chan any, 1)
	d.ask(o, func(m any, _ error) { responses <- m }) // after an error, m is nil
	var response any
	select {
	case response = <-responses:
	case <-ctx.Done():
		d.actor.Tell(release{offer: o})
		return Response{}, false
	}
	switch m := response.(type) {
	case Response:
		return m, true
	case forwardTo:
		sent := time.Now()
		r = d.forward(ctx, m.node, o.Request)
		// A node whose workers are only busy keeps a batch for queueTime. An earlier return means that they, or the node, are gone.
		gone := r == (Response{}) && time.Since(sent) < queueTime/2 && ctx.Err() == nil
		d.actor.Tell(release{offer: o, avoid: gone})
		return r, true
	}
	return Response{}, false
}

// ask sends the actor a request that stays open until the actor responds or its incarnation ends.
func (d *Dispatcher) ask(m any, reply func(any, error)) {
	const noDeadline = 100 * 365 * 24 * time.Hour
	d.actor.Ask(d.o.Now().Add(noDeadline), m, reply)
}

// forward has the workers of another node handle a batch. That node enforces the timeout.
func (d *Dispatcher) forward(ctx context.Context, node record.MemberID, q Request) Response {
	responses := make(chan Response, 1)
	deadline := d.o.Now().Add(queueTime + MaxInFlight*q.Timeout) // each batch that is ahead at the worker may take its timeout
	d.o.System.On(node, kindName, actorName, actors.AnyEpoch).Ask(deadline, q, func(m any, _ error) {
		r, _ := m.(Response) // after an error, the batch is sent again
		responses <- r
	})
	for {
		select {
		case r := <-responses:
			return r
		case <-ctx.Done():
			return Response{}
		case <-time.After(announcementTTL):
			if !d.currentView().peers[node].fresh(time.Now()) {
				return Response{}
			}
		}
	}
}

// Served reports whether any node has a worker that takes batches of a generation. It does not block.
func (d *Dispatcher) Served(generation uint64) bool {
	return d.currentView().choose(time.Now(), d.o.Self, generation, nil).node != 0
}

// Workers lists the workers of an application that are connected to this node. It does not block.
func (d *Dispatcher) Workers(of string) (all []app.Worker) {
	for _, s := range d.currentView().statuses[of] {
		all = append(all, s.read())
	}
	return all
}

// currentView is empty until the actor has published one.
func (d *Dispatcher) currentView() *view {
	if v := d.view.Load(); v != nil {
		return v
	}
	return &view{}
}

func (d *Dispatcher) broadcast(a announcement) {
	for _, node := range d.o.Peers() {
		d.o.System.On(node, kindName, actorName, actors.AnyEpoch).Tell(a)
	}
}

// wake ends the waits for a worker.
func (d *Dispatcher) wake() { close(*d.changed.Swap(new(make(chan struct{})))) }

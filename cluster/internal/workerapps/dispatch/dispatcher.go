package dispatch

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors"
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
	o Options

	mu        sync.Mutex
	pools     map[uint64]*pool // by generation; each has a worker
	sessions  map[string][]*session
	peers     map[record.MemberID]peer
	load      map[route]int // requests of this node's tasks that await a response
	changed   chan struct{} // closed and replaced when a capacity changes
	announced time.Time
}

type route struct {
	generation uint64
	node       record.MemberID
}

// New registers and activates the actor that serves other nodes. It ends with the actor system.
func New(o Options) (*Dispatcher, error) {
	d := &Dispatcher{
		o: o, pools: map[uint64]*pool{}, sessions: map[string][]*session{}, peers: map[record.MemberID]peer{}, load: map[route]int{},
		changed: make(chan struct{}),
	}
	return d, d.activate()
}

// Run has a worker handle a batch, which it takes ownership of. It blocks while all workers are busy. It returns the zero Response when
// ctx ends, after a second without any worker, and if stale is closed before a worker has the batch.
func (d *Dispatcher) Run(ctx context.Context, stale <-chan struct{}, q Request) Response {
	q.Batch.Id = rand.Uint64() >> 11 // exact as a floating-point number
	began, giveUp := time.Now(), time.After(workerWait)
	for {
		select {
		case <-ctx.Done():
			return Response{}
		case <-stale:
			return Response{}
		default:
		}
		to, changed := d.reserve(q.Generation)
		if to.node != 0 {
			q.Waited = time.Since(began)
			if r := d.request(ctx, to, q); r != (Response{}) {
				return r
			}
			if took := time.Since(began) - q.Waited; took < queueTime/2 && ctx.Err() == nil { // the node or its workers are gone
				d.avoid(to)
			}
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

// request sends a request on a reserved route, and releases it.
func (d *Dispatcher) request(ctx context.Context, to route, q Request) Response {
	defer d.release(to)
	response := make(chan Response, 1)
	if done := func(r Response) { response <- r }; to.node == d.o.Self {
		d.submit(q, done)
	} else {
		d.forward(to.node, q, done)
	}
	for {
		select {
		case r := <-response:
			return r
		case <-ctx.Done():
			return Response{}
		case <-time.After(announcementLife):
			if to.node != d.o.Self && d.silent(to.node) {
				return Response{}
			}
		}
	}
}

// reserve chooses a node, or node 0 if none has a worker. The channel is closed when that may have changed.
func (d *Dispatcher) reserve(generation uint64) (route, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	to := d.choose(generation)
	if to.node != 0 {
		d.load[to]++
	}
	return to, d.changed
}

func (d *Dispatcher) release(to route) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.load[to]--; d.load[to] == 0 {
		delete(d.load, to)
	}
}

// choose returns the node with the lowest load for its capacity, and this one among equals. The caller holds the lock.
func (d *Dispatcher) choose(generation uint64) (best route) {
	var bestCapacity int
	consider := func(node record.MemberID, capacity int) {
		to := route{generation, node}
		if capacity > 0 && (best.node == 0 || d.load[to]*bestCapacity < d.load[best]*capacity) {
			best, bestCapacity = to, capacity
		}
	}
	if p := d.pools[generation]; p != nil {
		consider(d.o.Self, p.capacity())
	}
	for node, p := range d.peers {
		if p.fresh() {
			consider(node, p.capacity[generation])
		}
	}
	return best
}

// Served reports whether any node has a worker that takes batches of a generation. It does not block.
func (d *Dispatcher) Served(generation uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.choose(generation).node != 0
}

// Workers lists the workers of an application that are connected to this node. It does not block.
func (d *Dispatcher) Workers(of string) (all []app.Worker) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.sessions[of] {
		w := s.report
		w.Draining, w.InFlight = s.credits.draining, len(s.credits.inFlight)
		all = append(all, w)
	}
	return all
}

// submit queues a request for this node's workers. done runs once, and must not block.
func (d *Dispatcher) submit(q Request, done func(Response)) {
	bytes := int64(proto.Size(q.Batch))
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.pools[q.Generation]
	if p == nil {
		done(Response{})
		return
	}
	p.enqueue(&job{Request: q, bytes: bytes, queued: time.Now(), done: done})
	step(p)
}

// step carries out the decisions of a pool. The caller holds the lock.
func step(p *pool) {
	assigned, returned := p.step(time.Now())
	for _, a := range assigned {
		a.to.send(a.job)
	}
	for _, j := range returned {
		j.done(Response{})
	}
}

// wake ends the waits for a worker. The caller holds the lock.
func (d *Dispatcher) wake() {
	close(d.changed)
	d.changed = make(chan struct{})
}

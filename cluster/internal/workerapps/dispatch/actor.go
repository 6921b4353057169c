package dispatch

// The actor owns the workers of this node, their pools, and what the other nodes have announced. Sessions and tasks send it
// messages; it asks view.choose for a node and pool.step for a worker, and carries out their decisions.
//
// Example: a worker with one credit has joined, and two tasks offer the batches A and B.
//
//	offer A      this node is chosen; A is charged to the worker's account, and goes to its connection
//	offer B      B waits in the pool's queue
//	result of A  A's credit and memory are freed, its task gets the Response, and B goes to the connection
//	leave        B's task gets a Response that says how the worker was lost; the join gets its response, disconnected
//
// A join stays open for as long as its worker is connected, and an offer until its batch has a response. So the actor
// system tells every session and task of a crash. The sessions then end their streams and free their accounts, the
// workers reconnect, and the tasks offer their batches again. A new incarnation thus starts empty, and learns of the
// other nodes from their next announcements.
//
// Special cases:
//   - A message for an unknown worker or offer is ignored. It was on its way when the actor disconnected the worker, or
//     it belongs to an earlier incarnation.
//   - The actor has no timer. Each session sends ticks, in order with its results, so a result that the node has
//     already read cannot time out in the mailbox. A node without workers has nothing to time out or to announce.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The messages between a task and the actor.
type (
	// offer asks for a node for a batch. It is sent as a pointer, which identifies it. The response is a Response,
	// forwardTo or noWorker.
	offer struct {
		Request
		bytes int64 // of the encoded batch
	}
	forwardTo struct{ node record.MemberID }
	noWorker  struct{}

	// release says that a task no longer waits for an offer. It is not needed after a Response from the actor.
	release struct {
		offer *offer
		avoid bool // keep batches from the offer's route until the next announcement of its node
	}
)

// The messages between a session and the actor.
type (
	// join adds a worker. The response is disconnected, or at once an error.
	join struct {
		Registration
		conn    connection
		account *budget.Account
		status  *status
	}
	disconnected struct {
		why     error // ends the stream; nil after a drain that the worker has asked for
		batches int   // that the worker still had
	}

	// result is a worker's result that has passed CheckResult.
	result struct {
		conn  connection
		of    *apiv1.WorkResult
		lease *Lease
		read  time.Time
		use   Use
	}

	// tick has the timeouts of a worker checked.
	tick struct {
		conn              connection
		at, heard, heldUp time.Time
	}

	// drain stops the batches for a worker, and disconnects it after its last result.
	drain struct {
		conn   connection
		reason error
	}

	// leave says that a worker's stream has ended, or must end.
	leave struct {
		conn connection
		why  error
	}
)

// connection is what the actor may call of a session, and identifies its worker. No method blocks.
type connection interface {
	accept()
	sendBatch(*apiv1.WorkBatch)
	sendDrain(reason error)
	meter(Use) (throttleTime time.Duration)
}

// worker is the actor's state of a connected worker.
type worker struct {
	join
	session     actors.Asker // of the join
	pool        *pool
	credits     credits
	drainReason error
}

type actor struct {
	self      record.MemberID
	memory    int64            // see pool.memory
	now       func() time.Time // the clock of the streams, which need not be that of the actor system
	broadcast func(announcement)
	publish   func(*view)
	wake      func() // ends the waits of tasks for a worker

	workers   map[connection]*worker
	pools     map[uint64]*pool // by generation; each has a worker
	routes    map[*offer]route // of the offers that are not released
	load      map[route]int    // counts routes
	view      view
	announced time.Time
}

// Receive implements actors.Actor.
func (a *actor) Receive(c actors.Context, m any) {
	crashed := true
	defer func() {
		if crashed { // no Stopping follows a crash, and the workers must not stay listed until the restart
			a.publish(&view{})
		}
	}()
	switch m := m.(type) {
	case *offer:
		a.takeOffer(c, m)
	case release:
		a.release(m)
	case Request:
		a.takeForwarded(c, m)
	case announcement:
		a.takeAnnouncement(m)
	case join:
		a.join(c, m)
	case result:
		a.takeResult(c, m)
	case tick:
		a.tick(c, m)
	case drain:
		a.drain(c, m)
	case leave:
		a.disconnect(c, a.workers[m.conn], m.why)
	case actors.Started, actors.Stopping:
		a.publish(&view{})
	default:
		c.Unknown(m)
	}
	crashed = false
}

func (a *actor) takeOffer(c actors.Context, o *offer) {
	to := a.view.choose(a.now(), a.self, o.Generation, a.load)
	if to.node == 0 {
		c.Reply(noWorker{})
		return
	}
	a.routes[o] = to
	a.load[to]++
	if to.node != a.self {
		c.Reply(forwardTo{to.node})
		return
	}
	task := c.Asker()
	a.submit(o.Request, o.bytes, func(r Response) {
		a.release(release{offer: o})
		c.ReplyTo(task, r)
	})
}

func (a *actor) release(m release) {
	to, open := a.routes[m.offer]
	if !open {
		return
	}
	delete(a.routes, m.offer)
	if a.load[to]--; a.load[to] == 0 {
		delete(a.load, to)
	}
	if m.avoid {
		p := a.view.peers[to.node]
		p.capacity = with(p.capacity, to.generation, 0)
		a.setPeer(to.node, p)
	}
}

// takeForwarded queues the batch of another node's task. It is never forwarded again: that node chooses anew.
func (a *actor) takeForwarded(c actors.Context, q Request) {
	node := c.Asker()
	a.submit(q, int64(proto.Size(q.Batch)), func(r Response) {
		c.ReplyTo(node, r)
		r.Lease.Release() // the link has an encoded copy now
	})
}

// submit queues a batch for this node's workers. done runs once, in the mailbox, unless the incarnation ends first.
func (a *actor) submit(q Request, bytes int64, done func(Response)) {
	p := a.pools[q.Generation]
	if p == nil {
		done(Response{})
		return
	}
	p.enqueue(&job{Request: q, bytes: bytes, queued: a.now(), done: done})
	a.step(p)
}

// step carries out the decisions of a pool.
func (a *actor) step(p *pool) {
	assigned, returned := p.step(a.now())
	for _, each := range assigned {
		each.to.send(each.job)
	}
	for _, j := range returned {
		j.done(Response{})
	}
}

func (a *actor) takeAnnouncement(m announcement) {
	now, before := a.now(), a.view.peers[m.Node]
	a.setPeer(m.Node, peer{m.Capacity, now})
	if changed := !before.fresh(now) || !maps.Equal(before.capacity, m.Capacity); changed {
		a.wake()
	}
}

func (a *actor) setPeer(node record.MemberID, p peer) {
	a.view.peers = with(a.view.peers, node, p)
	a.publish(new(a.view))
}

// capacityChanged publishes this node's capacity, and sends it to the other nodes.
func (a *actor) capacityChanged() {
	a.view.capacity = make(map[uint64]int, len(a.pools))
	for generation, p := range a.pools {
		a.view.capacity[generation] = p.capacity()
	}
	a.publish(new(a.view))
	a.announce()
}

func (a *actor) announce() {
	a.broadcast(announcement{Node: a.self, Capacity: a.view.capacity})
	a.announced = a.now()
}

func (a *actor) join(c actors.Context, m join) {
	others := a.view.statuses[m.App]
	if len(others) >= maxWorkers {
		c.Reply(fault.New(fault.ThrottlingQuotaExceeded, "application %q has %d workers on this node, which is the limit", m.App, maxWorkers).
			WithHint("connect to another node, or stop a worker"))
		return
	}
	if a.pools[m.Generation] == nil {
		a.pools[m.Generation] = &pool{memory: a.memory}
	}
	w := &worker{join: m, session: c.Asker(), pool: a.pools[m.Generation]}
	w.credits = credits{limit: m.InFlight, account: m.account, send: func(j *job) { a.sendBatch(w, j) }}
	w.pool.workers = append(w.pool.workers, &w.credits)
	a.workers[m.conn] = w
	a.view.statuses = with(a.view.statuses, m.App, append(slices.Clip(others), m.status))
	a.meter(w, Use{}) // connecting again does not avoid the quota
	a.capacityChanged()
	m.conn.accept()
	a.wake()
	a.step(w.pool)
}

func (a *actor) sendBatch(w *worker, j *job) {
	w.status.inFlight.Store(int64(len(w.credits.inFlight)))
	w.conn.sendBatch(j.Batch)
	a.meter(w, Use{Read: int(j.bytes)})
}

// meter charges the quotas. A worker that is over one gets no further batch. Its results are still read, because a delay
// there would count against the timeout of its batches.
func (a *actor) meter(w *worker, use Use) {
	w.credits.throttledUntil = time.Time{}
	if throttleTime := w.conn.meter(use); throttleTime > 0 {
		w.credits.throttledUntil = a.now().Add(throttleTime)
	}
}

func (a *actor) takeResult(c actors.Context, m result) {
	w := a.workers[m.conn]
	if w == nil {
		m.lease.Release()
		return
	}
	j := w.credits.find(m.of.BatchId) // never nil: a session passes on one result for each batch that it was sent
	a.meter(w, m.use)
	w.credits.finish(m.read, j)
	w.status.inFlight.Store(int64(len(w.credits.inFlight)))
	j.done(Response{Result: m.of, Took: m.read.Sub(j.assigned), Lease: m.lease})
	a.step(w.pool)
	a.disconnectIfDrained(c, w)
}

func (a *actor) tick(c actors.Context, m tick) {
	w := a.workers[m.conn]
	if w == nil {
		return
	}
	w.credits.excuse(m.heldUp)
	if err := w.credits.checkTimeouts(m.at, m.heard); err != nil {
		a.disconnect(c, w, err)
		return
	}
	if !w.credits.throttledUntil.IsZero() { // one throttle time is capped, and the quota may have changed
		a.meter(w, Use{})
	}
	if a.now().Sub(a.announced) >= announceInterval {
		a.announce()
	}
	a.step(w.pool) // queue times and throttle times end, and other pools free memory, without a message for this one
}

func (a *actor) drain(c actors.Context, m drain) {
	w := a.workers[m.conn]
	if w == nil {
		return
	}
	w.credits.draining = true
	w.drainReason = m.reason
	w.status.draining.Store(true)
	w.conn.sendDrain(m.reason) // from here and not from the session, so that no batch follows it
	a.capacityChanged()
	a.step(w.pool)
	a.disconnectIfDrained(c, w)
}

func (a *actor) disconnectIfDrained(c actors.Context, w *worker) {
	if w.credits.draining && len(w.credits.inFlight) == 0 {
		a.disconnect(c, w, w.drainReason)
	}
}

// disconnect removes a worker, gives its batches back to their tasks, and ends its session. w may be nil.
func (a *actor) disconnect(c actors.Context, w *worker, why error) {
	if w == nil {
		return
	}
	delete(a.workers, w.conn)
	if w.pool.remove(&w.credits); len(w.pool.workers) == 0 {
		delete(a.pools, w.Generation)
	}
	others := slices.DeleteFunc(slices.Clone(a.view.statuses[w.App]), func(s *status) bool { return s == w.status })
	if a.view.statuses = with(a.view.statuses, w.App, others); len(others) == 0 {
		delete(a.view.statuses, w.App) // from the copy, which is not published yet
	}
	w.account.Release()
	a.capacityChanged()
	a.step(w.pool)
	for _, j := range w.credits.inFlight {
		j.done(Response{Lost: describeLoss(w.Name, why)})
	}
	c.ReplyTo(w.session, disconnected{why, len(w.credits.inFlight)})
}

// describeLoss returns "" for a loss that no batch can have caused.
func describeLoss(worker string, why error) string {
	if stall, ok := errors.AsType[budget.Stall](why); ok && stall.Contended { // it may only have been busy
		return ""
	}
	switch fault.CodeOf(why) {
	case fault.Closing, fault.AuthenticationFailed, fault.ThrottlingQuotaExceeded:
		return ""
	case fault.RequestTimedOut, fault.InvalidRequest:
		return fmt.Sprintf("worker %s was disconnected: %s", worker, fault.WordsOf(why).Message)
	}
	return fmt.Sprintf("worker %s has exited or lost its connection", worker)
}

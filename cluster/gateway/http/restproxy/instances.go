package restproxy

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
)

// The defaults of Instances.
const (
	DefaultMaxInstances = 1000
	DefaultIdleTimeout  = 5 * time.Minute
)

// How long a client may take to read a response while it holds its instance, and how long once the instance is closing.
const (
	sendTimeout     = 30 * time.Second
	lastSendTimeout = time.Second
)

// Instances are the consumer instances of one node. The zero value has none, and the default limits. It is safe for concurrent
// use, and needs a Close.
type Instances struct {
	// Max is the limit on instances. One authenticated user may have half of them.
	Max int
	// IdleTimeout closes an instance that gets no request.
	IdleTimeout time.Duration

	mu     sync.Mutex // also guards each instance's requests, idle, interrupt and sending
	all    map[instanceName]*instance
	closed bool
	ending sync.WaitGroup // instances that are removed, and have not left their groups yet; reviews
}

// instanceName is scoped to a user: another user may use the same name, and learns nothing about this instance.
type instanceName struct {
	user        string
	incarnation uint64 // a user that is deleted and created again is a different user
	group, name string
}

func nameOf(who broker.Who, group, name string) instanceName {
	if p := who.Principal; p != nil {
		return instanceName{p.Name, p.Life, group, name}
	}
	return instanceName{group: group, name: name}
}

// instance is a consumer and the lock (turn) with which requests use it one at a time.
type instance struct {
	consumer // guarded by turn
	name     instanceName
	turn     chan struct{}
	gone     bool // guarded by turn

	requests  int // that hold turn or wait for it
	urgent    int // waiting requests other than polls
	idleSince time.Time
	idle      *time.Timer
	interrupt context.CancelFunc       // ends the wait of the poll that holds turn
	sending   *http.ResponseController // of that poll, while it writes its response
}

var errClosing = fault.New(fault.Closing, "the node is closing").WithHint("create an instance on another node")

func (s *Instances) idleTimeout() time.Duration { return cmp.Or(s.IdleTimeout, DefaultIdleTimeout) }

func (s *Instances) add(name instanceName, k consumer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	most, own := cmp.Or(s.Max, DefaultMaxInstances), 0
	for other := range s.all {
		if name.user != "" && other.user == name.user {
			own++
		}
	}
	switch {
	case s.closed:
		return errClosing
	case s.all[name] != nil:
		return refuse(instanceExists, "group %q has an instance %q here already; delete it, or take another name", name.group, name.name)
	case len(s.all) >= most || 2*own >= most:
		return refuse(tooMany, "a node keeps %d instances, and half as many for one user; delete some, or use another node", most)
	case s.all == nil:
		s.all = map[instanceName]*instance{}
	}
	in := &instance{consumer: k, name: name, turn: make(chan struct{}, 1), idleSince: time.Now()}
	in.idle = time.AfterFunc(s.idleTimeout(), func() { s.expire(in) })
	s.all[name] = in
	return nil
}

// use runs work with exclusive access to an instance. An urgent request interrupts a waiting poll.
func (s *Instances) use(ctx context.Context, name instanceName, urgent bool, work func(*instance) error) error {
	in := s.arrive(name, urgent)
	if in == nil {
		return s.unknown(name)
	}
	defer s.depart(in)
	var err error
	select {
	case in.turn <- struct{}{}:
		defer func() { <-in.turn }()
	case <-ctx.Done():
		err = ctx.Err()
	}
	if urgent {
		s.mu.Lock()
		in.urgent--
		s.mu.Unlock()
	}
	switch {
	case err != nil:
		return err
	case in.gone:
		return s.unknown(name)
	}
	in.yield()
	return work(in)
}

func (s *Instances) unknown(name instanceName) error {
	return refuse(unknownInstance, "this node has no instance %.200q of yours in group %.200q; an instance is only at its base_uri, and "+
		"ends with its node and after %s without a request; create a new one", name.name, name.group, s.idleTimeout())
}

func (s *Instances) arrive(name instanceName, urgent bool) *instance {
	s.mu.Lock()
	defer s.mu.Unlock()
	in := s.all[name]
	if in != nil {
		in.requests++
		if urgent {
			in.interruptPoll()
		}
	}
	return in
}

// interruptPoll ends the wait of a poll, and keeps new polls from waiting. Call it with the lock held.
func (in *instance) interruptPoll() {
	in.urgent++
	if in.interrupt != nil {
		in.interrupt()
	}
}

func (s *Instances) depart(in *instance) {
	s.mu.Lock()
	defer s.mu.Unlock()
	in.requests--
	if in.requests == 0 && s.all[in.name] == in {
		in.idleSince = time.Now()
		in.idle.Reset(min(reviewInterval, s.idleTimeout()))
	}
}

// wait returns the context for a poll that holds the instance. It also ends when an urgent request arrives.
func (s *Instances) wait(ctx context.Context, in *instance) (context.Context, context.CancelFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, in.interrupt = context.WithCancel(ctx)
	if in.urgent > 0 {
		in.interrupt()
	}
	return ctx, in.interrupt
}

// send runs write with a deadline, which is short once the instance is closing: a client that reads nothing must not keep the
// node from shutting down.
func (s *Instances) send(in *instance, control *http.ResponseController, write func()) {
	set := func(to *http.ResponseController) {
		s.mu.Lock()
		defer s.mu.Unlock()
		in.sending = to
		s.timeSending(in)
	}
	set(control)
	defer set(nil)
	write()
}

// timeSending sets the deadline of a response that is being written. Call it with the lock held.
func (s *Instances) timeSending(in *instance) {
	within := sendTimeout
	if s.all[in.name] != in {
		within = lastSendTimeout
	}
	if in.sending != nil {
		_ = in.sending.SetWriteDeadline(time.Now().Add(within)) // if this fails, so does the write
	}
}

// expire runs every reviewInterval while an instance has no request. It frees the instance's memory, and at last closes it.
func (s *Instances) expire(in *instance) {
	s.mu.Lock()
	defer s.mu.Unlock()
	idle := time.Since(in.idleSince)
	switch {
	case in.requests > 0 || s.all[in.name] != in: // the last request to depart sets the timer again
	case idle >= s.idleTimeout():
		s.remove(in)
	default:
		in.idle.Reset(min(reviewInterval, s.idleTimeout()-idle))
		select {
		case in.turn <- struct{}{}:
			s.ending.Go(func() {
				in.review(idle)
				<-in.turn
			})
		default: // the last review is still running
		}
	}
}

// delete closes an instance that the caller holds. The instance has left its group when it returns.
func (s *Instances) delete(in *instance) {
	in.end()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(in)
}

// remove unregisters an instance, and closes it once no request holds it. Call it with the lock held.
func (s *Instances) remove(in *instance) {
	if s.all[in.name] != in {
		return
	}
	delete(s.all, in.name)
	in.idle.Stop()
	in.interruptPoll()
	s.timeSending(in)
	s.ending.Go(func() {
		in.turn <- struct{}{}
		in.end()
		<-in.turn
	})
}

func (in *instance) end() {
	in.gone = true
	in.stop()
}

// Close closes all instances, and rejects new ones. It commits nothing. It blocks until they have left their groups.
func (s *Instances) Close() {
	s.mu.Lock()
	s.closed = true
	for _, in := range s.all {
		s.remove(in)
	}
	s.mu.Unlock()
	s.ending.Wait()
}

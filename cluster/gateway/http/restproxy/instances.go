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

// How long a client has to take an answer, while its instance waits; and how long once that is to end.
const (
	sendTimeout     = 30 * time.Second
	lastSendTimeout = time.Second
)

// Instances are the consumers of one member. The zero value has none, and the default limits. It is safe for concurrent use, and
// needs a Close.
type Instances struct {
	// Max is how many there may be. One who has logged in may have half of them.
	Max int
	// IdleTimeout ends one that gets no request.
	IdleTimeout time.Duration

	mu     sync.Mutex // also of each instance's requests, idle, interrupt and sending
	all    map[instanceName]*instance
	closed bool
	ending sync.WaitGroup // of those that are taken out, and have not left their groups yet
}

// instanceName is one user's: another may have the same, and learns nothing of this one.
type instanceName struct {
	user        string
	life        uint64 // a user that is made again is another
	group, name string
}

func nameOf(who broker.Who, group, name string) instanceName {
	if p := who.Principal; p != nil {
		return instanceName{p.Name, p.Life, group, name}
	}
	return instanceName{group: group, name: name}
}

// instance is a consumer with what lets requests take turns at it.
type instance struct {
	consumer // for who has the turn
	name     instanceName
	turn     chan struct{}
	gone     bool // with the turn

	requests  int // that have the turn or wait for it
	urgent    int // those of them that wait and are no polls
	idleSince time.Time
	idle      *time.Timer
	interrupt context.CancelFunc       // ends the wait of the poll that has the turn
	sending   *http.ResponseController // of that poll, while it writes its answer
}

var errClosing = fault.New(fault.Closing, "the member is closing").WithHint("make an instance at another member")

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
		return refuse(tooMany, "a member keeps %d instances, and half as many for one user; delete some, or ask another member", most)
	case s.all == nil:
		s.all = map[instanceName]*instance{}
	}
	in := &instance{consumer: k, name: name, turn: make(chan struct{}, 1), idleSince: time.Now()}
	in.idle = time.AfterFunc(s.idleTimeout(), func() { s.expire(in) })
	s.all[name] = in
	return nil
}

// use lets work have an instance to itself. What is urgent does not wait for a poll to run out.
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
	return work(in)
}

func (s *Instances) unknown(name instanceName) error {
	return refuse(unknownInstance, "this member has no instance %.200q of yours in group %.200q; an instance is only at its base_uri, and "+
		"ends with its member and after %s without a request; make a new one", name.name, name.group, s.idleTimeout())
}

func (s *Instances) arrive(name instanceName, urgent bool) *instance {
	s.mu.Lock()
	defer s.mu.Unlock()
	in := s.all[name]
	if in != nil {
		in.requests++
		if urgent {
			in.hurry()
		}
	}
	return in
}

// hurry ends the wait of a poll, and lets none begin. Call it with the lock held.
func (in *instance) hurry() {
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
		in.idle.Reset(s.idleTimeout())
	}
}

// wait is the context of a poll that has the turn: it also ends when something urgent comes.
func (s *Instances) wait(ctx context.Context, in *instance) (context.Context, context.CancelFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, in.interrupt = context.WithCancel(ctx)
	if in.urgent > 0 {
		in.interrupt()
	}
	return ctx, in.interrupt
}

// send runs write with a deadline, which is a near one once the instance is to end: a client that takes nothing must not keep
// the member from closing.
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

// timeSending sets the deadline of an answer that is being written. Call it with the lock held.
func (s *Instances) timeSending(in *instance) {
	within := sendTimeout
	if s.all[in.name] != in {
		within = lastSendTimeout
	}
	if in.sending != nil {
		_ = in.sending.SetWriteDeadline(time.Now().Add(within)) // a connection that takes none fails the write
	}
}

func (s *Instances) expire(in *instance) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if in.requests == 0 && time.Since(in.idleSince) >= s.idleTimeout() { // else a request came in between
		s.remove(in)
	}
}

// delete is for who has the turn. The instance has left its group when it returns.
func (s *Instances) delete(in *instance) {
	in.end()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(in)
}

// remove takes an instance out, and has it end when its turn comes. Call it with the lock held.
func (s *Instances) remove(in *instance) {
	if s.all[in.name] != in {
		return
	}
	delete(s.all, in.name)
	in.idle.Stop()
	in.hurry()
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

// Close ends all instances, and lets no more be made. It commits nothing. It blocks until they have left their groups.
func (s *Instances) Close() {
	s.mu.Lock()
	s.closed = true
	for _, in := range s.all {
		s.remove(in)
	}
	s.mu.Unlock()
	s.ending.Wait()
}

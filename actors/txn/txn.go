package txn

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// KindName is the name of the kind. Its identities are named as their transactional ids.
const KindName = "txn"

// The kinds of package wake that serve this one.
const (
	WakerKind   = "txn-waker"
	SweeperKind = "txn-sweeper"
)

// MaxEarly is how many requests wait while the row of an id is read; further ones are refused.
const MaxEarly = 4096

// idleFor is how long an id without an open transaction keeps its actor, and deadFor one that does not exist.
const (
	idleFor = 30 * time.Second
	deadFor = time.Second
)

// effectTime bounds one try of what the core asks for. It asks again by itself.
const effectTime = 10 * time.Second

// Over tells a coordinator that its term is over: it ends, and the runtime refuses whoever waits for it.
type Over struct{}

// Stored is what the log knows of an id.
type Stored struct {
	Row  txn.Row
	Full error // not nil: the id does not exist, and this is why it must not be made
}

// Ports is what one coordinator works with. Its functions are called in Receive and must not block; done runs exactly once,
// on any goroutine.
type Ports struct {
	Settings txn.Settings
	// Load reads the id's row at the leader of its partition, once everything is applied that was committed before.
	Load func(deadline time.Time, done func(Stored, error))
	// Append adds a row to the log, if the leader's term is still the activation's epoch. It owns the frame.
	Append func(frame []byte, deadline time.Time, done func(error))
	// Mark has a marker written, whoever leads its partition. Its errors are those of txn.Marked.
	Mark func(m txn.Mark, deadline time.Time, done func(error))
	// Allocate gets a producer id that nobody ever had.
	Allocate func(deadline time.Time, done func(record.ProducerID, error))
	// Ahead is how far the clock of this member is ahead of what most members say, when it says now.
	Ahead func(now time.Time) time.Duration
	// Open is told when the transaction began that readers may be waiting for, in ms since 1970; -1 when there is none, and at
	// the end of a life that did not crash.
	Open func(startMs int64)
	// Decided is told of each transaction that is committed or aborted. timedOut is nil unless its timeout did that.
	Decided func(commit bool, timedOut *txn.Row)
}

// Kind makes the kind; ports is asked once a life for what the named id works with. Zero Ports say that its partition is not
// led here any more: the activation ends.
func Kind(ports func(actors.Identity) Ports, restart supervise.Policy) actors.Kind {
	return actors.Kind{
		Name:    KindName,
		Restart: restart,
		New:     func(id actors.Identity) actors.Actor { return &shell{p: ports(id)} },
	}
}

// shell is one life of a coordinator.
type shell struct {
	p       Ports
	core    *txn.Coordinator
	full    error // of Stored
	early   []request
	lastReq txn.ReqID
	askers  map[txn.ReqID]actors.Asker
	alarm   actors.Alarm
	nap     func() // takes the end of the nap back; nil while more is held than the log has
	openMs  int64  // what Open was told last
}

type request struct {
	m     txn.Request
	asker actors.Asker
}

type loaded struct {
	stored Stored
	err    error
}

// slept says that the id was idle for long enough.
type slept struct{}

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		s.start(c)
	case loaded:
		s.begin(c, m)
	case txn.Request:
		s.request(c, request{m, c.Asker()})
	case txn.Tick:
		s.alarm.Rang()
		s.step(c, m)
	case txn.Input:
		s.step(c, m)
	case slept:
		s.sleep(c)
	case Over:
		c.Stop(nil)
	case actors.Stopping:
		s.end()
	default:
		c.Unknown(m)
	}
}

func (s *shell) start(c actors.Context) {
	if s.p.Load == nil {
		c.Stop(nil)
		return
	}
	s.askers = map[txn.ReqID]actors.Asker{}
	post := c.Post()
	s.p.Load(c.Now().Add(effectTime), func(stored Stored, err error) { post(loaded{stored, err}) })
}

// begin makes the core and lets the waiting requests in.
func (s *shell) begin(c actors.Context, l loaded) {
	if l.err != nil {
		c.Stop(fault.New(fault.CoordinatorNotAvailable, "load transactional id %q: %w", c.Identity().Name, l.err).
			WithHint("try again in a moment"))
		return
	}
	s.core, s.full = txn.NewCoordinator(l.stored.Row, record.Epoch(c.Identity().Epoch), s.p.Settings), l.stored.Full
	s.step(c, txn.Tick{})
	early := s.early
	s.early = nil
	for _, r := range early {
		if r.asker.IsZero() || r.asker.Open() {
			s.request(c, r)
		}
	}
}

// request gives a request to the core, or keeps it while there is none.
func (s *shell) request(c actors.Context, r request) {
	_, makes := r.m.(txn.Init)
	switch {
	case s.core == nil && len(s.early) >= MaxEarly:
		c.ReplyTo(r.asker, fault.New(fault.CoordinatorNotAvailable, "transactional id %q: %d requests wait for its row already",
			c.Identity().Name, len(s.early)).WithHint("try again in a moment"))
	case s.core == nil:
		s.early = append(s.early, r)
	case makes && s.full != nil:
		c.ReplyTo(r.asker, s.full)
	default:
		s.lastReq++
		if !r.asker.IsZero() {
			s.askers[s.lastReq] = r.asker
		}
		s.step(c, r.m.Numbered(s.lastReq))
	}
}

// step lets the core decide and carries the effects out.
func (s *shell) step(c actors.Context, in txn.Input) {
	if s.core == nil {
		return
	}
	now := c.Now()
	s.core.SetClock(s.p.Ahead(now))
	e := s.core.Step(now, in)
	s.tell(e) // whoever gets a reply finds its effect in the metrics
	for _, r := range e.Replies {
		if asker, ok := s.askers[r.Req]; ok {
			delete(s.askers, r.Req)
			c.ReplyTo(asker, r)
		}
	}
	if e.Stop != nil {
		s.core = nil
		c.Stop(e.Stop)
		return
	}
	s.act(c, e, now.Add(effectTime))
	s.alarm.Set(c, e.Wake, txn.Tick{})
	s.rest(c, e.Idle)
}

// act begins what comes back as input.
func (s *shell) act(c actors.Context, e txn.Effects, deadline time.Time) {
	post := c.Post()
	for _, a := range e.Appends {
		token := a.Token
		s.p.Append(a.Frame, deadline, func(err error) { post(txn.Appended{Token: token, Err: err}) })
	}
	for _, m := range e.Marks {
		s.p.Mark(m, deadline, func(err error) { post(txn.Marked{Token: m.Token, Err: err}) })
	}
	if e.Allocate {
		s.p.Allocate(deadline, func(id record.ProducerID, err error) { post(txn.Allocated{ID: id, Err: err}) })
	}
}

// tell says what has ended, and what is open. The core looks at the timeout before anything else.
func (s *shell) tell(e txn.Effects) {
	timedOut := e.TimedOut
	for _, commit := range e.Decided {
		s.p.Decided(commit, timedOut)
		timedOut = nil
	}
	if ms := s.core.OpenSinceMs(); ms != s.openMs {
		s.openMs = ms
		s.p.Open(ms)
	}
}

// rest begins a nap when nothing but the row is left, and ends it when there is more.
func (s *shell) rest(c actors.Context, idle bool) {
	switch {
	case idle && s.nap == nil:
		d := idleFor
		if s.core.State() == txn.Dead {
			d = deadFor
		}
		s.nap = c.After(d, slept{})
	case !idle && s.nap != nil:
		s.nap()
		s.nap = nil
	}
}

// sleep ends the activation. Whoever asks in this moment is refused, and finds the next one.
func (s *shell) sleep(c actors.Context) {
	if s.nap != nil { // else the message was on its way already when the nap ended
		c.Stop(nil)
	}
}

func (s *shell) end() {
	if s.core = nil; s.p.Open != nil {
		s.p.Open(-1)
	}
}

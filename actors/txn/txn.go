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

// MaxEarly is how many requests may wait while an id's row is loading. Further requests are rejected.
const MaxEarly = 4096

// idleFor is how long an id without an open transaction stays active, and deadFor the same for an id that does not exist.
const (
	idleFor = 30 * time.Second
	deadFor = time.Second
)

// effectTime is the timeout of one effect. The core retries by itself.
const effectTime = 10 * time.Second

// Over signals that the leader's term has ended. The coordinator stops, and the runtime fails its pending requests.
type Over struct{}

// Stored is the persisted state of an id.
type Stored struct {
	Row  txn.Row
	Full error // if not nil, the id does not exist, and this is why it must not be created
}

// Ports holds the dependencies of one coordinator. Its functions are called in Receive and must not block; done runs exactly
// once, on any goroutine.
type Ports struct {
	Settings txn.Settings
	// Load reads the id's row at the partition's leader, after all earlier commits are applied.
	Load func(deadline time.Time, done func(Stored, error))
	// Append adds a row to the log, if the leader's term is still the activation's epoch. It owns the frame.
	Append func(frame []byte, deadline time.Time, done func(error))
	// Mark writes a transaction marker at the leader of its partition. Its errors are those of txn.Marked.
	Mark func(m txn.Mark, deadline time.Time, done func(error))
	// Allocate returns a producer id that has never been used.
	Allocate func(deadline time.Time, done func(record.ProducerID, error))
	// Ahead is how far this node's clock, at now, is ahead of the majority of nodes.
	Ahead func(now time.Time) time.Duration
	// Open receives the start of the open transaction, in Unix milliseconds, which consumers may be waiting for. It receives -1
	// when there is none, and when an incarnation ends without a crash.
	Open func(startMs int64)
	// Decided is called for each commit or abort. timedOut is nil unless the transaction timed out.
	Decided func(commit bool, timedOut *txn.Row)
}

// Kind returns the actor kind. ports is called once per incarnation; zero Ports mean that this node no longer leads the id's
// partition, and the activation stops.
func Kind(ports func(actors.Identity) Ports, restart supervise.Policy) actors.Kind {
	return actors.Kind{
		Name:    KindName,
		Restart: restart,
		New:     func(id actors.Identity) actors.Actor { return &shell{p: ports(id)} },
	}
}

// shell is one incarnation of a coordinator.
type shell struct {
	p               Ports
	core            *txn.Coordinator
	full            error // of Stored
	early           []request
	lastReq         txn.ReqID
	askers          map[txn.ReqID]actors.Asker
	alarm           actors.Alarm
	cancelIdleTimer func() // cancels the passivation timer; nil while the actor holds more than the log has
	openMs          int64  // the last value passed to Open
}

type request struct {
	m     txn.Request
	asker actors.Asker
}

type loaded struct {
	stored Stored
	err    error
}

// idleTimeout signals that the id has been idle long enough to passivate.
type idleTimeout struct{}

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
	case idleTimeout:
		s.passivate(c)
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

// begin creates the core and passes it the waiting requests.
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

// request passes a request to the core, or queues it until the core exists.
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
	s.report(e) // before the replies, so that a client sees its request in the metrics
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
	s.updateIdleTimer(c, e.Idle)
}

// act starts the effects whose results come back as inputs.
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

// report reports completed and open transactions. The core checks the timeout before anything else.
func (s *shell) report(e txn.Effects) {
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

// updateIdleTimer starts the passivation timer when the core is idle, and cancels it otherwise.
func (s *shell) updateIdleTimer(c actors.Context, idle bool) {
	switch {
	case idle && s.cancelIdleTimer == nil:
		d := idleFor
		if s.core.State() == txn.Dead {
			d = deadFor
		}
		s.cancelIdleTimer = c.After(d, idleTimeout{})
	case !idle && s.cancelIdleTimer != nil:
		s.cancelIdleTimer()
		s.cancelIdleTimer = nil
	}
}

// passivate stops the activation. A concurrent request fails, and its retry activates the id again.
func (s *shell) passivate(c actors.Context) {
	if s.cancelIdleTimer != nil { // otherwise the timer fired just before it was cancelled
		c.Stop(nil)
	}
}

func (s *shell) end() {
	s.core = nil
	if s.p.Open != nil {
		s.p.Open(-1)
	}
}

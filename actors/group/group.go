package group

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// KindName is the name of the kind. Its identities are named as their groups.
const KindName = "group"

// The kinds of package wake that serve this one: who misses members that are gone, and who has old positions forgotten.
const (
	WakerKind   = "group-waker"
	SweeperKind = "group-sweeper"
)

// MaxEarly is how many requests wait while a group's rows are read; further ones are refused.
const MaxEarly = 4096

// MaxCommits is how many appends of one group may be under way; further commits are refused. Those within transactions,
// which wait for other coordinators, may be as many again.
const MaxCommits = 4096

// shortageOffsetBytes is how far a group's offsets may grow while memory is short: to 1,000, if their metadata is small.
const shortageOffsetBytes = 256_000

// idleFor is how long a group without members keeps its actor, and deadFor one that does not exist.
const (
	idleFor = 30 * time.Second
	deadFor = time.Second
)

// loadTime and appendTime bound what the log may take.
const (
	loadTime   = 30 * time.Second
	appendTime = 30 * time.Second
)

// Over tells a coordinator that its term is over: it ends, and the runtime refuses whoever waits for it.
type Over struct{}

// Ports is what one group works with. Its functions are called in Receive and must not block; done runs
// exactly once, on any goroutine.
type Ports struct {
	Settings group.Settings
	// Load reads the group's rows at the leader of its partition, once everything is applied that was
	// committed before.
	Load func(deadline time.Time, done func(group.Stored, error))
	// Append adds rows to the log in the order of the calls, if the leader's term is still the activation's
	// epoch. It owns the frame.
	Append func(frame []byte, deadline time.Time, done func(error))
	// AppendWithin is Append for rows of a transaction, which later ones may pass.
	AppendWithin func(frame []byte, w group.Within, deadline time.Time, done func(error))
	// Table returns the newest metadata. nil: there are no topics.
	Table func() *placement.Table
	// Submit runs a job outside the actor, or returns an error.
	Submit func(job func()) error
	// ChangeQueues creates or deletes queues of a share group.
	ChangeQueues func(change group.QueueChange, deadline time.Time, done func(error))
	// Ahead is how far the clock of this member is ahead of what most members say, when it says now. nil: not at all.
	Ahead func(now time.Time) time.Duration
	// NewID makes what tells member ids apart.
	NewID func() string
	// Noted is told what happened to the members, for the log.
	Noted func(group.Entry)
	// Changed is told what the group is now.
	Changed func(group.Summary)
	// Shortage returns an error while the node has no memory for new groups, or for the growth of large ones. It may be nil.
	Shortage func() error
}

// Kind makes the kind; ports is asked once a life for what the named group works with. Zero Ports say that
// its partition is not here any more: the activation ends.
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
	core    *group.Coordinator
	early   []request
	lastReq group.ReqID
	askers  map[group.ReqID]actors.Asker
	open    int // appends under way
	within  int // and those within transactions
	alarm   actors.Alarm
	idle    bool   // nothing is held but what the log has
	nap     func() // takes the end of the nap back
	summary group.Summary
}

type request struct {
	m     group.Request
	asker actors.Asker
}

// loaded is what the log knows of the group.
type loaded struct {
	stored group.Stored
	err    error
}

// appendedWithin is the end of an append within a transaction.
type appendedWithin group.Appended

// slept says that the group was idle for long enough.
type slept struct{}

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		s.start(c)
	case loaded:
		s.begin(c, m)
	case group.Request:
		s.request(c, request{m, c.Asker()})
	case group.Appended:
		s.open--
		s.step(c, m)
	case appendedWithin:
		s.within--
		s.step(c, group.Appended(m))
	case group.QueuesChanged, group.PatternsMatched:
		s.step(c, m.(group.Input))
	case group.Tick:
		s.alarm.Rang()
		s.step(c, m)
	case slept:
		s.sleep(c)
	case Over:
		c.Stop(nil)
	case actors.Stopping:
		s.core = nil
	default:
		c.Unknown(m)
	}
}

func (s *shell) start(c actors.Context) {
	if s.p.Load == nil {
		c.Stop(nil)
		return
	}
	s.askers = map[group.ReqID]actors.Asker{}
	post := c.Post()
	s.p.Load(c.Now().Add(loadTime), func(stored group.Stored, err error) { post(loaded{stored, err}) })
}

// begin makes the core and lets the waiting requests in.
func (s *shell) begin(c actors.Context, l loaded) {
	if l.err != nil {
		c.Stop(fault.New(fault.CoordinatorNotAvailable, "load group %q: %w", c.Identity().Name, l.err).
			WithHint("try again in a moment"))
		return
	}
	s.core = group.NewCoordinator(c.Identity().Name, s.p.Settings, l.stored, c.Now(), s.p.NewID)
	s.step(c, group.Tick{})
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
	if s.core == nil {
		if len(s.early) >= MaxEarly {
			c.ReplyTo(r.asker, s.busy(c, len(s.early), "requests wait for its rows"))
			return
		}
		s.early = append(s.early, r)
		return
	}
	if m, commits := r.m.(group.CommitOffsets); commits && s.underWay(m) >= MaxCommits {
		c.ReplyTo(r.asker, s.busy(c, s.underWay(m), "commits are under way"))
		return
	}
	if err := s.roomFor(r.m); err != nil {
		c.ReplyTo(r.asker, err)
		return
	}
	s.lastReq++
	if !r.asker.IsZero() {
		s.askers[s.lastReq] = r.asker
	}
	s.step(c, r.m.Numbered(s.lastReq))
}

// roomFor refuses a request that would create the group, or enlarge one that has many offsets, while memory is short.
func (s *shell) roomFor(m group.Request) error {
	if s.p.Shortage == nil {
		return nil
	}
	err := s.p.Shortage()
	if err == nil {
		return nil
	}
	if s.summary.State != group.Dead {
		if commit, ok := m.(group.CommitOffsets); ok && s.core.GrowsBeyond(shortageOffsetBytes, commit) {
			return err
		}
		return nil
	}
	switch m := m.(type) {
	case group.Join, group.CommitOffsets, group.AddShareTopics:
		return err
	case group.MemberHeartbeat:
		if m.Epoch == group.EpochJoin {
			return err
		}
	}
	return nil
}

// underWay is how many appends of a commit's kind have not ended.
func (s *shell) underWay(m group.CommitOffsets) int {
	if m.Within != nil {
		return s.within
	}
	return s.open
}

func (s *shell) busy(c actors.Context, n int, what string) error {
	return fault.New(fault.CoordinatorNotAvailable, "group %q: %d %s already", c.Identity().Name, n, what).
		WithHint("try again in a moment")
}

// step lets the core decide and carries the effects out.
func (s *shell) step(c actors.Context, in group.Input) {
	if s.core == nil {
		return
	}
	now := c.Now()
	if s.p.Ahead != nil {
		s.core.SetClock(s.p.Ahead(now))
	}
	if s.p.Table != nil {
		s.core.SetTable(s.p.Table())
	}
	e := s.core.Step(now, in)
	for _, a := range e.Appends {
		s.append(c, a)
	}
	for _, change := range e.Queues {
		s.changeQueues(c, change)
	}
	if e.Match != nil {
		s.match(c, e.Match)
	}
	for _, n := range e.Journal {
		s.p.Noted(n)
	}
	// Whoever gets a reply finds its effect in listings.
	if now := s.core.Summary(); now != s.summary {
		s.summary = now
		s.p.Changed(now)
	}
	for _, r := range e.Replies {
		s.reply(c, r)
	}
	if e.Stop != nil {
		s.core = nil
		c.Stop(e.Stop)
		return
	}
	s.alarm.Set(c, e.Wake, group.Tick{})
	s.rest(c, e.Idle)
}

func (s *shell) append(c actors.Context, a group.Append) {
	post, token, deadline := c.Post(), a.Token, c.Now().Add(appendTime)
	if a.Within == nil {
		s.open++
		s.p.Append(a.Frame, deadline, func(err error) { post(group.Appended{Token: token, Err: err}) })
		return
	}
	if by := a.Within.Deadline; !by.IsZero() && by.Before(deadline) {
		deadline = by
	}
	s.within++
	s.p.AppendWithin(a.Frame, *a.Within, deadline, func(err error) { post(appendedWithin{Token: token, Err: err}) })
}

func (s *shell) changeQueues(c actors.Context, change group.QueueChange) {
	post := c.Post()
	s.p.ChangeQueues(change, c.Now().Add(appendTime), func(err error) { post(group.QueuesChanged{Token: change.Token, Err: err}) })
}

func (s *shell) match(c actors.Context, patterns *group.MatchPatterns) {
	post := c.Post()
	if s.p.Submit(func() { post(patterns.Run()) }) != nil {
		post(group.PatternsMatched{}) // the core retries
	}
}

// reply answers with a group.Reply: some refusals carry an answer too.
func (s *shell) reply(c actors.Context, r group.Reply) {
	if asker, ok := s.askers[r.Req]; ok {
		delete(s.askers, r.Req)
		c.ReplyTo(asker, r)
	}
}

// rest begins a nap when nothing but rows is left, and ends it when there is more.
func (s *shell) rest(c actors.Context, idle bool) {
	s.idle = idle
	switch {
	case idle && s.nap == nil:
		d := idleFor
		if s.summary.State == group.Dead {
			d = deadFor
		}
		s.nap = c.After(d, slept{})
	case !idle && s.nap != nil:
		s.nap()
		s.nap = nil
	}
}

// sleep ends the activation of a group that holds nothing but its rows. Whoever asks in this moment is
// refused, and finds the next activation.
func (s *shell) sleep(c actors.Context) {
	if s.idle { // else the message was on its way already when the nap ended
		c.Stop(nil)
	}
}

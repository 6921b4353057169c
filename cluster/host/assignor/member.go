package assignor

import (
	"maps"
	"reflect"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The timing of a group member.
const (
	// Beat is the heartbeat interval. It is short because only a heartbeat response announces a rebalance, and a moving task is
	// stopped until then.
	Beat = 200 * time.Millisecond
	// MinSession is the shortest session timeout that leaves room for a lease.
	MinSession = 3 * time.Second

	holdOffer  = placement.HostBeat / 2 // how long an offer that cannot be granted waits for a heartbeat
	firstPause = 20 * time.Millisecond
	maxPause   = time.Second
)

// Config configures a Member.
type Config struct {
	App     string
	Self    record.MemberID
	Address string        // where this host serves interactive queries
	Session time.Duration // the requested session timeout; at least MinSession

	// Patience is how long the member keeps trying to join a group that other clients occupy, in case they are about to leave.
	Patience time.Duration

	Floor uint64 // the highest revision that an earlier Member of this host has seen
}

// Who identifies a group member in a generation.
type Who struct {
	ID         string // "": not assigned yet
	Generation int32
}

// The inputs of a Member, besides placement.Offer. An error has the code from the coordinator's response, or a retryable one.
type (
	// Joined is the response to Effects.Join.
	Joined struct {
		Who
		Entries []Entry // not nil: this member is the leader, and must assign
		Err     error
	}
	// Synced is the response to Effects.Sync.
	Synced struct {
		Assigned bool   // there is an assignment
		Share    []byte // the assignment's user data
		Err      error
	}
	// HeartbeatResponse is the response to Effects.Beat.
	HeartbeatResponse struct{ Err error }
	// Left is the response to Effects.Leave, whether or not that succeeded.
	Left struct{}
	// Timeout signals that the time of Effects.Wake has come.
	Timeout struct{}
	// Pause asks for a rebalance that pauses or resumes the application. It is tried once: the next table shows the result.
	Pause struct{ Paused bool }
)

// Effects are the actions that a Step requests.
type Effects struct {
	Standing *Standing // to publish before the other effects; nil: unchanged
	Answer   *Answer   // the response to the last offer
	Join     *Join
	Sync     *Sync
	Beat     *Who
	Leave    *Who  // other requests in flight may be cancelled
	Trouble  error // a transient error to log
	Wake     time.Time
}

// Answer is the response to an offer: a lease for placement.HostTrust, or an error.
type Answer struct {
	Revision uint64
	Err      error
}

// Join is a JoinGroup request.
type Join struct {
	ID  string
	Bid Bid
}

// Sync is a SyncGroup request. The leader's contains all assignments.
type Sync struct {
	Who
	Assigned []Assigned
}

type phase int

const (
	settled phase = iota // no join or sync is in flight
	joining
	syncing
	leaving
	left
)

// Member maintains the group membership of one run of an application on one host. It handles one offer at a time.
type Member struct {
	c   Config
	now time.Time
	out Effects

	phase phase
	who   Who
	shown Standing
	table *placement.App // as sent by the leader; nil: none since this member id was assigned
	floor uint64
	had   []string // the tasks that ran here when the member was evicted

	offer     placement.Offer // the newest
	bid       placement.Offer // the offer in the last join
	turn      uint64
	answer    time.Time // the deadline of the offer's response; zero: it was sent
	leaderErr error     // the leader's error, until the next generation
	failure   error     // permanent
	wish      *bool     // of a Pause, until the next table

	mustJoin      bool      // a join is required
	joinAt        time.Time // the earliest next join
	rejoinAt      time.Time // when to rejoin in order to report changes; zero: there are none
	pause         time.Duration
	occupiedSince time.Time // since when other clients occupy the group
	troubled      bool

	confirmedAt time.Time // the coordinator confirmed the membership at this time or later
	asked       time.Time // when the join or sync was sent
	synced      Who       // the identity under which the table was received
	beat        Who       // the identity in the last heartbeat
	beatAt      time.Time // when that was sent
	beating     bool
}

// NewMember returns a member, which joins when it receives the first offer.
func NewMember(c Config) *Member {
	return &Member{c: c, floor: c.Floor, mustJoin: true, shown: Standing{Self: c.Self, Table: &placement.App{Name: c.App}}}
}

// Standing returns the current membership state.
func (m *Member) Standing() *Standing {
	s := m.shown
	return &s
}

// Floor is the highest revision that the member has seen.
func (m *Member) Floor() uint64 { return m.floor }

// Step handles one input and returns its effects. It does no I/O and reads no clock.
func (m *Member) Step(now time.Time, in any) Effects {
	m.now, m.out = now, Effects{}
	was := m.shown
	switch in := in.(type) {
	case placement.Offer:
		m.offer, m.answer = in, now.Add(holdOffer)
	case Joined:
		m.takeJoined(in)
	case Synced:
		m.takeSynced(in)
	case HeartbeatResponse:
		m.takeHeartbeat(in)
	case Pause:
		if m.table != nil && m.table.Paused != in.Paused {
			m.wish, m.mustJoin = &in.Paused, m.mustJoin || m.phase == settled
		}
	case Left:
		m.phase = left
	}
	m.leave()
	if m.offer.App != "" && m.phase < leaving && m.failure == nil {
		m.join()
		m.heartbeat()
	}
	m.answerOffer()
	s := &m.shown
	s.ID, s.Generation, s.Syncing = m.who.ID, m.who.Generation, m.phase == syncing
	if s.Table != was.Table || s.ID != was.ID || s.Generation != was.Generation || s.Syncing != was.Syncing {
		m.out.Standing = m.Standing()
	}
	return m.out
}

// due reports whether a time has come. If not, it schedules a Step for then.
func (m *Member) due(at time.Time) bool {
	if at.After(m.now) && (m.out.Wake.IsZero() || at.Before(m.out.Wake)) {
		m.out.Wake = at
	}
	return !at.After(m.now)
}

// join rejoins when the group is rebalancing, or when planning needs changes from this host.
func (m *Member) join() {
	if m.phase != settled || !m.mustJoin && !m.hasChanges() || !m.due(m.joinAt) {
		return
	}
	m.phase, m.mustJoin, m.rejoinAt, m.asked, m.bid = joining, false, time.Time{}, m.now, m.offer
	m.turn++
	o := m.offer
	if len(m.had) > 0 { // the host may not have reported this state as left by its tasks yet
		o.Rows = map[string]placement.Rows{}
		for _, name := range m.had {
			o.Rows[name] = placement.OldRows
		}
		maps.Copy(o.Rows, m.offer.Rows)
	}
	m.out.Join = &Join{ID: m.who.ID, Bid: Bid{Turn: m.token(), Offer: o, Address: m.c.Address, Table: m.table, Floor: m.floor, Pause: m.wish}}
}

// token identifies the last join among all runs of this host.
func (m *Member) token() uint64 { return m.offer.Host.Run + m.turn }

func (m *Member) hasChanges() bool {
	if m.table == nil || m.leaderErr != nil {
		return false
	}
	wait, there := needsRebalance(m.table, m.offer)
	if !there || reflect.DeepEqual(m.offer, m.bid) {
		m.rejoinAt = time.Time{}
		return false
	}
	if m.rejoinAt.IsZero() {
		m.rejoinAt = m.now.Add(wait)
	}
	return m.due(m.rejoinAt)
}

func (m *Member) takeJoined(j Joined) {
	if m.phase != joining {
		return
	}
	if j.Err != nil {
		if fault.CodeOf(j.Err) == fault.MemberIDRequired {
			m.who.ID = j.ID
		}
		m.retryJoin(j.Err)
		return
	}
	m.hear(m.asked)
	m.phase, m.who, m.asked, m.occupiedSince = syncing, j.Who, m.now, time.Time{}
	m.out.Sync = &Sync{Who: j.Who}
	if j.Entries != nil {
		m.out.Sync.Assigned = Assign(m.c.App, j.Generation, j.Entries)
	}
}

func (m *Member) takeSynced(a Synced) {
	if m.phase != syncing {
		return
	}
	if a.Err != nil {
		m.retryJoin(a.Err)
		return
	}
	s, err := DecodeShare(a.Share)
	switch {
	case a.Assigned && err != nil:
		m.fail(fault.New(fault.PolicyViolation, "the leader of group %q is not a copy of this application: %w", m.c.App, err).
			WithHint("stop the other members of that group, or give the topology another id"))
	case err != nil, s.Turn != m.token() && s.Turn != 0, s.Table != nil && s.Table.Revision <= m.floor:
		// A restarted static member (KIP-345) receives its predecessor's assignment without a rebalance.
		m.retryJoin(fault.RebalanceInProgress)
	case s.Refusal != nil && fault.CodeOf(s.Refusal.Err()) != fault.RebalanceInProgress:
		m.fail(s.Refusal.Err())
	case s.Refusal != nil:
		m.drop()
		m.phase, m.leaderErr = settled, s.Refusal.Err()
	default:
		m.hear(m.asked)
		m.synced, m.wish = m.who, nil
		m.phase, m.table, m.floor, m.had, m.leaderErr, m.pause = settled, s.Table, s.Table.Revision, nil, nil, 0
		m.shown.Table, m.shown.Addresses = withProducers(s.Table, m.c.Self), s.Addresses
	}
}

// retryJoin decides how to react to an error from the coordinator.
func (m *Member) retryJoin(err error) {
	m.phase, m.mustJoin, m.joinAt = settled, true, m.now.Add(m.pause)
	m.pause = backoff.Policy{Min: firstPause, Max: maxPause}.Next(m.pause)
	switch code := fault.CodeOf(err); {
	case code == fault.RebalanceInProgress, code == fault.IllegalGeneration, code == fault.MemberIDRequired:
		m.pause = min(m.pause, firstPause) // the other members are waiting
	case code == fault.UnknownMember:
		if m.table != nil {
			m.out.Trouble = fault.New(code, "group %q has gone on without this copy, which joins again", m.c.App)
		}
		m.drop()
		m.who = Who{}
	case code == fault.FencedInstanceID:
		m.fail(sameDir(m.c.App))
	case code == fault.InconsistentGroupProtocol:
		m.drop() // a node of the cluster may already run its tasks
		m.groupOccupied(err)
	case code.Retryable():
		m.trouble(err)
	default:
		m.fail(err)
	}
}

func (m *Member) groupOccupied(err error) {
	if m.occupiedSince.IsZero() {
		m.occupiedSince = m.now
	}
	m.pause = min(m.pause, Beat)
	if m.now.Sub(m.occupiedSince) >= m.c.Patience {
		m.fail(fault.New(fault.PolicyViolation, "a node of the cluster runs application %q, or it is being reset, or "+
			"ordinary consumers have a group of that name: %w", m.c.App, err).WithHint("stop those first, or give the topology another id"))
	}
}

// trouble reports an outage once, and only after it has lasted, because a new coordinator is briefly unavailable too.
func (m *Member) trouble(err error) {
	if !m.troubled && (m.pause == maxPause || !m.confirmedAt.IsZero() && !m.leased()) {
		m.troubled, m.out.Trouble = true, err
	}
}

// fail ends the membership, with an error code that stops the application.
func (m *Member) fail(err error) {
	code := fault.CodeOf(err)
	if code != fault.PolicyViolation && code != fault.InvalidRequest && code != fault.AuthenticationFailed && !code.Denied() {
		err = fault.New(fault.InvalidRequest, "group %q: %w", m.c.App, err)
	}
	m.phase, m.failure = settled, err
	m.drop()
}

// drop discards the table, which ends all task attempts on this host.
func (m *Member) drop() {
	if m.table == nil {
		return
	}
	for name, t := range m.table.Tasks {
		if t.Member == m.c.Self {
			m.had = append(m.had, name)
		}
	}
	m.table, m.shown.Table, m.shown.Addresses = nil, &placement.App{Name: m.c.App, Revision: m.floor}, nil
}

// heartbeat continues during a join, because after a host has died, a rebalance takes a whole session timeout.
func (m *Member) heartbeat() {
	if m.who.Generation > 0 && !m.beating && m.due(m.beatAt.Add(Beat)) {
		who := m.who
		m.beat, m.beatAt, m.beating, m.out.Beat = who, m.now, true, &who
	}
}

func (m *Member) takeHeartbeat(b HeartbeatResponse) {
	code := fault.CodeOf(b.Err)
	m.beating = false
	if m.beat != m.who || m.failure != nil {
		return
	}
	if code == fault.None && m.synced == m.who || code == fault.RebalanceInProgress { // heartbeats do not keep a member that fails to sync
		m.hear(m.beatAt)
	}
	switch {
	case code.Retryable():
		m.trouble(b.Err)
	case code == fault.UnknownMember && (m.phase == joining || m.phase == syncing):
		m.turn++ // the join in flight carries the discarded table, so its response must be ignored
		m.drop()
	case code == fault.None, m.phase != settled: // the join's response will decide
	case m.beatAt.Before(m.asked): // it may refer to the rebalance that has just ended; the next heartbeat decides
	default:
		m.retryJoin(b.Err)
	}
}

func (m *Member) hear(at time.Time) {
	m.troubled = false
	if at.After(m.confirmedAt) {
		m.confirmedAt = at
	}
}

// leased reports whether a lease that starts now would end with a sixth of the session timeout left.
func (m *Member) leased() bool {
	return m.now.Add(placement.HostTrust).Before(m.confirmedAt.Add(m.c.Session - m.c.Session/6))
}

// leave leaves the group once the application has stopped here, so that the others need not wait for the session timeout.
func (m *Member) leave() {
	if !m.offer.Gone || m.phase >= leaving {
		return
	}
	m.drop()
	m.phase = left
	if m.turn > 0 {
		who := m.who
		m.phase, m.out.Leave = leaving, &who
	}
}

func (m *Member) answerOffer() {
	a := Answer{Revision: m.shown.Table.Revision}
	switch {
	case m.answer.IsZero():
		return
	case m.phase == left:
	case m.failure != nil && m.phase != leaving:
		a.Err = m.failure
	case m.table != nil && m.leased():
	case !m.due(m.answer):
		return
	case m.leaderErr != nil:
		a.Err = m.leaderErr
	default:
		a.Err = fault.New(fault.RequestTimedOut, "the coordinator of group %q has not responded yet", m.c.App)
	}
	m.answer, m.out.Answer = time.Time{}, &a
}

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

// The times of a member.
const (
	// Beat is how often it sends a heartbeat. The answer is the only way to learn of a rebalance, which a task that moves
	// stands still for.
	Beat = 200 * time.Millisecond
	// MinSession is the shortest session that leaves room for a lease.
	MinSession = 3 * time.Second

	holdOffer  = placement.HostBeat / 2 // an offer that cannot be granted waits for a heartbeat
	firstPause = 20 * time.Millisecond
	maxPause   = time.Second
)

// Config is what a Member works with.
type Config struct {
	App     string
	Self    record.MemberID
	Address string        // where this host answers queries
	Session time.Duration // that the coordinator is asked for; at least MinSession

	// Patience is how long it tries to join a group that is somebody else's: they may be about to leave.
	Patience time.Duration

	Floor uint64 // the highest revision that an earlier Member of this host has seen
}

// Who is a member of the group in a generation.
type Who struct {
	ID         string // "": it has none yet
	Generation int32
}

// What a Member is told, beside a placement.Offer. An error has the code of the coordinator's answer, or one that is retryable.
type (
	// Joined answers Effects.Join.
	Joined struct {
		Who
		Entries []Entry // not nil: it leads, and is to assign
		Err     error
	}
	// Synced answers Effects.Sync.
	Synced struct {
		Assigned bool   // there is an assignment
		Share    []byte // its user data
		Err      error
	}
	// Beaten answers Effects.Beat.
	Beaten struct{ Err error }
	// Left answers Effects.Leave, whatever came of it.
	Left struct{}
	// Rang says that the time of Effects.Wake has come.
	Rang struct{}
)

// Effects are what a Step wants to be done.
type Effects struct {
	Standing *Standing // to be published, before the rest is done; nil: as it was
	Answer   *Answer   // to the last offer
	Join     *Join
	Sync     *Sync
	Beat     *Who
	Leave    *Who  // what else is on its way may be given up
	Trouble  error // passes, and is worth a line in the log
	Wake     time.Time
}

// Answer grants an offer for placement.HostTrust, or refuses it.
type Answer struct {
	Revision uint64
	Err      error
}

// Join asks to be in the next generation.
type Join struct {
	ID  string
	Bid Bid
}

// Sync asks for the assignment of a generation. The leader brings all of them.
type Sync struct {
	Who
	Assigned []Assigned
}

type phase int

const (
	settled phase = iota // neither a join nor a sync is on its way
	joining
	syncing
	leaving
	left
)

// Member keeps one run of an application on one host in its group. It takes one offer at a time.
type Member struct {
	c   Config
	now time.Time
	out Effects

	phase phase
	who   Who
	shown Standing
	table *placement.App // as the leader has sent it; nil: none since it became this member
	floor uint64
	had   []string // tasks that were here when it was thrown out

	offer   placement.Offer // the newest
	bid     placement.Offer // what it joined with last
	turn    uint64
	answer  time.Time // by when the offer is answered; zero: it has been
	refusal error     // of the leader, until the next generation
	failure error     // for good

	must     bool      // it has to join
	joinAt   time.Time // not before
	newsAt   time.Time // when it joins for what it has to say; zero: there is nothing
	pause    time.Duration
	shutOut  time.Time // since then the group is somebody else's
	troubled bool

	heard   time.Time // the coordinator had it as a member at this time or later
	asked   time.Time // when the join or sync was sent
	synced  Who       // that it has got its table as
	beat    Who       // of the last heartbeat
	beatAt  time.Time // when that was sent
	beating bool
}

// NewMember makes a member, which joins when it is told the first offer.
func NewMember(c Config) *Member {
	return &Member{c: c, floor: c.Floor, must: true, shown: Standing{Self: c.Self, Table: &placement.App{Name: c.App}}}
}

// Standing is where it stands now.
func (m *Member) Standing() *Standing {
	s := m.shown
	return &s
}

// Floor is the highest revision that it has seen.
func (m *Member) Floor() uint64 { return m.floor }

// Step takes what has happened and says what is to be done. It does no I/O and reads no clock.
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
	case Beaten:
		m.takeBeaten(in)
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

// due reports whether a time has come. If not, there will be a Step then.
func (m *Member) due(at time.Time) bool {
	if at.After(m.now) && (m.out.Wake.IsZero() || at.Before(m.out.Wake)) {
		m.out.Wake = at
	}
	return !at.After(m.now)
}

// join joins when the group wants that, or a plan needs what the host has to say.
func (m *Member) join() {
	if m.phase != settled || !m.must && !m.hasNews() || !m.due(m.joinAt) {
		return
	}
	m.phase, m.must, m.newsAt, m.asked, m.bid = joining, false, time.Time{}, m.now, m.offer
	m.turn++
	o := m.offer
	if len(m.had) > 0 { // the host may not have said yet that these rows are without their tasks
		o.Rows = map[string]placement.Rows{}
		for _, name := range m.had {
			o.Rows[name] = placement.OldRows
		}
		maps.Copy(o.Rows, m.offer.Rows)
	}
	m.out.Join = &Join{ID: m.who.ID, Bid: Bid{Turn: m.token(), Offer: o, Address: m.c.Address, Table: m.table, Floor: m.floor}}
}

// token names the last join among those of all runs of this host.
func (m *Member) token() uint64 { return m.offer.Host.Run + m.turn }

func (m *Member) hasNews() bool {
	if m.table == nil || m.refusal != nil {
		return false
	}
	wait, there := news(m.table, m.offer)
	if !there || reflect.DeepEqual(m.offer, m.bid) {
		m.newsAt = time.Time{}
		return false
	}
	if m.newsAt.IsZero() {
		m.newsAt = m.now.Add(wait)
	}
	return m.due(m.newsAt)
}

func (m *Member) takeJoined(j Joined) {
	if m.phase != joining {
		return
	}
	if j.Err != nil {
		if fault.CodeOf(j.Err) == fault.MemberIDRequired {
			m.who.ID = j.ID
		}
		m.again(j.Err)
		return
	}
	m.hear(m.asked)
	m.phase, m.who, m.asked, m.shutOut = syncing, j.Who, m.now, time.Time{}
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
		m.again(a.Err)
		return
	}
	s, err := DecodeShare(a.Share)
	switch {
	case a.Assigned && err != nil:
		m.fail(fault.New(fault.PolicyViolation, "group %q is led by somebody else than a copy of this application: %w", m.c.App, err).
			WithHint("stop the other members of that group, or give the topology another id"))
	case err != nil, s.Turn != m.token() && s.Turn != 0, s.Table != nil && s.Table.Revision <= m.floor:
		// A static member that has started again is handed what was meant for the one before, without a rebalance.
		m.again(fault.RebalanceInProgress)
	case s.Refusal != nil && fault.CodeOf(s.Refusal.Err()) != fault.RebalanceInProgress:
		m.fail(s.Refusal.Err())
	case s.Refusal != nil:
		m.drop()
		m.phase, m.refusal = settled, s.Refusal.Err()
	default:
		m.hear(m.asked)
		m.synced = m.who
		m.phase, m.table, m.floor, m.had, m.refusal, m.pause = settled, s.Table, s.Table.Revision, nil, nil, 0
		m.shown.Table, m.shown.Addresses = withProducers(s.Table, m.c.Self), s.Addresses
	}
}

// again decides what follows a refusal of the coordinator.
func (m *Member) again(err error) {
	m.phase, m.must, m.joinAt = settled, true, m.now.Add(m.pause)
	m.pause = backoff.Policy{Min: firstPause, Max: maxPause}.Next(m.pause)
	switch code := fault.CodeOf(err); {
	case code == fault.RebalanceInProgress, code == fault.IllegalGeneration, code == fault.MemberIDRequired:
		m.pause = min(m.pause, firstPause) // the others wait
	case code == fault.UnknownMember:
		if m.table != nil {
			m.out.Trouble = fault.New(code, "group %q has gone on without this copy, which joins again", m.c.App)
		}
		m.drop()
		m.who = Who{}
	case code == fault.FencedInstanceID:
		m.fail(sameDir(m.c.App))
	case code == fault.InconsistentGroupProtocol:
		m.drop() // a member of the cluster may run its tasks already
		m.shutOutBy(err)
	case code.Retryable():
		m.trouble(err)
	default:
		m.fail(err)
	}
}

func (m *Member) shutOutBy(err error) {
	if m.shutOut.IsZero() {
		m.shutOut = m.now
	}
	if m.pause = min(m.pause, Beat); m.now.Sub(m.shutOut) >= m.c.Patience {
		m.fail(fault.New(fault.PolicyViolation, "a member of the cluster runs application %q, or it is being reset, or "+
			"ordinary consumers have a group of that name: %w", m.c.App, err).WithHint("stop those first, or give the topology another id"))
	}
}

// trouble tells of an outage once, and not before it has lasted: a coordinator that has just been made is not there either.
func (m *Member) trouble(err error) {
	if !m.troubled && (m.pause == maxPause || !m.heard.IsZero() && !m.leased()) {
		m.troubled, m.out.Trouble = true, err
	}
}

// fail ends the membership for a reason, with a code that ends the application.
func (m *Member) fail(err error) {
	code := fault.CodeOf(err)
	if code != fault.PolicyViolation && code != fault.InvalidRequest && code != fault.AuthenticationFailed && !code.Denied() {
		err = fault.New(fault.InvalidRequest, "group %q: %w", m.c.App, err)
	}
	m.phase, m.failure = settled, err
	m.drop()
}

// drop gives up the table, and with it every life here.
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

// heartbeat goes on while a join waits: for a host that has died, a rebalance takes a whole session.
func (m *Member) heartbeat() {
	if m.who.Generation > 0 && !m.beating && m.due(m.beatAt.Add(Beat)) {
		who := m.who
		m.beat, m.beatAt, m.beating, m.out.Beat = who, m.now, true, &who
	}
}

func (m *Member) takeBeaten(b Beaten) {
	code := fault.CodeOf(b.Err)
	if m.beating = false; m.beat != m.who || m.failure != nil {
		return
	}
	if code == fault.None && m.synced == m.who || code == fault.RebalanceInProgress { // heartbeats do not save who fails to sync
		m.hear(m.beatAt)
	}
	switch {
	case code.Retryable():
		m.trouble(b.Err)
	case code == fault.UnknownMember && (m.phase == joining || m.phase == syncing):
		m.turn++ // its bid has the table that is given up here, so no answer to it counts
		m.drop()
	case code == fault.None, m.phase != settled: // the join will tell
	case m.beatAt.Before(m.asked): // it may speak of the rebalance that has just ended; the next one tells
	default:
		m.again(b.Err)
	}
}

func (m *Member) hear(at time.Time) {
	if m.troubled = false; at.After(m.heard) {
		m.heard = at
	}
}

// leased reports whether a lease that begins now ends while a sixth of the session is left.
func (m *Member) leased() bool {
	return m.now.Add(placement.HostTrust).Before(m.heard.Add(m.c.Session - m.c.Session/6))
}

// leave leaves the group when nothing of the application works here, so that the others need not wait for the session.
func (m *Member) leave() {
	if !m.offer.Gone || m.phase >= leaving {
		return
	}
	m.drop()
	if m.phase = left; m.turn > 0 {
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
	case m.refusal != nil:
		a.Err = m.refusal
	default:
		a.Err = fault.New(fault.RequestTimedOut, "the coordinator of group %q has not answered yet", m.c.App)
	}
	m.answer, m.out.Answer = time.Time{}, &a
}

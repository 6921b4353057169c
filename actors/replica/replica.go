package replica

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// KindName is the name of the kind.
const KindName = "partition"

// MaxEarly is how many requests wait for a replica that is still loading; further ones are refused.
const MaxEarly = 4096

// Ports is what one replica works with.
type Ports struct {
	Config  partition.Config         // without Incarnation, Tail, Rows and Machine, which each life adds
	Machine func() partition.Machine // makes the machine of a life; nil for a plain partition
	Store   state.LogStore
	View    *atomic.Pointer[segment.View] // what readers see; nil while there is no core

	// Prepare runs on the pool before the log is loaded, while nothing writes to it. May be nil.
	Prepare func() error

	// Applied is told that the machine has applied something, in Receive; it must not block. A life that
	// replays its log is silent until it has caught up: what it knows on the way is older than what a former
	// life has told already.
	Applied func(partition.Machine)

	// Replayed is told the machine once it has read the log again, before anybody is known to lead: it may be older than
	// what a former life has told. It runs in Receive and must not block. May be nil.
	Replayed func(partition.Machine)

	// Send gives a message of raft to another replica, and does not keep m; bulk says that it may wait for more urgent ones. Dismiss tells a
	// replica that it is a member no more. They run in Receive and must not block. nil: the replica is alone.
	Send    func(m *partition.Message, bulk bool)
	Dismiss func(to record.ReplicaID)

	// Enlist asks the coordinator of a transaction about this partition. It runs in Receive and must not block; done is
	// called once, on any goroutine, by the deadline at the latest. nil: transactional batches are refused.
	Enlist func(e partition.Enlist, done func(error))

	// Leads is told the term in which this replica leads, once it is ready to answer, and record.NoEpoch when that is
	// over. It runs in Receive and must not block. What Applied hears of the term's first view comes before. The end
	// of a life that crashed is told by the next one; where none follows, whoever hears of the end of the activation
	// knows.
	Leads func(term record.Epoch)

	// PrepareTransfer is called before the leadership is transferred, which waits a while for done. AbandonTransfer follows if this
	// replica stays the leader. They run in Receive and must not block. Both may be nil.
	PrepareTransfer func(done func())
	AbandonTransfer func()

	// Stands is told the view whenever it says something new about who leads, since when, and who keeps up; nil where the
	// replica has none. It runs in Receive and must not block.
	Stands func(*segment.View)

	// Turned is told each view with the one before it, over all lives; either is nil where the replica has none. Permit is told what
	// it says to the semaphore of its node. They run in Receive and must not block. May be nil.
	Turned func(before, now *segment.View)
	Permit func(partition.PermitEffect)

	// Busy numbers the message that is being received, and is 0 between two. May be nil.
	Busy *atomic.Uint64

	// Shown is told each view once View has it, and nil when it is taken away. It runs in Receive and must not block. May be nil.
	Shown func(*segment.View)

	// Ahead is how far the clock of this member is ahead of what most members say, when it says now. nil: not at all.
	Ahead func(now time.Time) time.Duration
	// KnowsClock reports whether Ahead can be trusted yet. Nil: always.
	KnowsClock func() bool

	// Keys lends memory for the keys of a pass of log compaction, in bytes, or refuses: then the pass comes
	// later. It and release, once, are called on any goroutine. nil: all replicas of the Kind share Limits.KeyBytes.
	Keys func(bytes int) (release func(), ok bool)
}

// Limits bounds the memory of all replicas of a Kind together.
type Limits struct {
	KeyBytes  int64 // of log compaction; 0: DefaultKeyBytes
	TailBytes int64 // of the tail caches, with each replica's last batch; 0: no limit

	// SharedTailBytes is divided among the tail caches that are in use. 0: each has its partition.Config.MaxTailCacheBytes.
	SharedTailBytes int64
}

// Kind makes the kind; ports is asked once a life for what the named replica works with. Zero Ports say that
// there is no such replica any more: the activation ends.
func Kind(ports func(actors.Identity) Ports, restart supervise.Policy, limits Limits) actors.Kind {
	keys, turns := newKeyMemory(cmp.Or(limits.KeyBytes, DefaultKeyBytes)), new(catchUps)
	learners := newKeyMemory(maxLearners)
	tails := &tailCaches{limit: cmp.Or(limits.TailBytes, math.MaxInt64), shared: limits.SharedTailBytes}
	return actors.Kind{
		Name:    KindName,
		Restart: restart,
		New: func(id actors.Identity) actors.Actor {
			s := &shell{p: ports(id), catchUps: turns, tails: tails, learners: learners}
			if s.p.Keys == nil {
				s.p.Keys = keys.acquire
			}
			return s
		},
	}
}

// shell is one life of a replica.
type shell struct {
	p        Ports
	core     *partition.Replica
	machine  partition.Machine
	by       state.Incarnation
	post     func(any) // tells this life, from any goroutine
	lastReq  partition.ReqID
	received uint64
	askers   map[partition.ReqID]actors.Asker
	watches  map[uint64]partition.ReqID // by the asker's id
	watchOf  map[partition.ReqID]uint64
	early    []request // requests that came before the core was there
	alarm    actors.Alarm
	open     bool // the core answers requests: its leader is known
	untold   bool // the machine has applied something that Applied was not told of

	learners *keyMemory
	learning *giveBack // its last turn there, if any

	catchUps  *catchUps
	catchesUp bool // it has a turn there

	tails     *tailCaches
	tailBytes int // that it has reported there
}

type request struct {
	m     any
	asker actors.Asker
}

// fenced says that the store refuses earlier lives of this replica from now on.
type fenced struct{ err error }

// loaded is what the store knows of this replica.
type loaded struct {
	tail state.Tail
	rows []state.Row
	err  error
}

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	if busy := s.p.Busy; busy != nil {
		s.received++
		busy.Store(s.received)
		defer busy.Store(0)
	}
	switch in := m; m := m.(type) {
	case actors.Started:
		s.start(c)
	case fenced:
		s.load(c, m.err)
	case loaded:
		s.begin(c, m)
	case partition.Append, partition.Propose, partition.Query, partition.Trim, partition.Fence, partition.Mark,
		partition.Erase, partition.ChangeRemote, partition.ChangeMembers, Watch:
		s.request(c, request{m, c.Asker()})
	case Unwatch:
		s.unwatch(c, m)
	case partition.Received:
		s.step(c, in.(partition.Input)) // as it is: m would be copied to the heap again
		c.Reply(nil)                    // its place in the link is free
	case Hung:
		c.Fail(errHung)
	case learned:
		c.After(m.pause(c.Now()), rested{m.pass})
	case rested:
		s.learn(c, m.pass)
	case planned:
		s.rewrite(m)
	case partition.Configure:
		s.configure(c, m)
	case partition.Input:
		s.step(c, m)
	case actors.Stopping:
		s.stop()
	default:
		c.Unknown(m)
	}
}

// start sends the barrier; nothing is read before it has come back.
func (s *shell) start(c actors.Context) {
	if s.p.Store == nil { // whoever placed it has taken it back meanwhile; its stop is on the way
		c.Stop(nil)
		return
	}
	s.hide() // a life that crashed has left its own
	s.by = state.Incarnation(c.Identity().Incarnation)
	s.post = c.Post()
	s.askers = map[partition.ReqID]actors.Asker{}
	s.watches = map[uint64]partition.ReqID{}
	s.watchOf = map[partition.ReqID]uint64{}
	post := s.post
	s.p.Store.Barrier(s.p.Config.ID, s.by, func(err error) { post(fenced{err}) })
}

func (s *shell) load(c actors.Context, err error) {
	if err != nil {
		s.storageError(c, fmt.Errorf("fence replica %d: %w", s.p.Config.ID, err))
		return
	}
	store, id, prepare := s.p.Store, s.p.Config.ID, s.p.Prepare
	c.Go(func() any {
		if prepare != nil {
			if err := prepare(); err != nil {
				return loaded{err: err}
			}
		}
		tail, rows, err := store.Load(id)
		return loaded{tail, rows, err}
	})
}

// begin makes the core from what was stored and lets the waiting requests in.
func (s *shell) begin(c actors.Context, l loaded) {
	if l.err != nil {
		s.storageError(c, fmt.Errorf("load replica %d: %w", s.p.Config.ID, l.err))
		return
	}
	cfg := s.p.Config
	cfg.Incarnation, cfg.Tail, cfg.Rows = s.by, l.tail, l.rows
	cfg.PreparesTransfer = s.p.PrepareTransfer != nil
	if s.p.Machine != nil {
		s.machine = s.p.Machine()
		cfg.Machine = s.machine
	}
	core, err := partition.New(cfg)
	if err != nil {
		s.storageError(c, fmt.Errorf("open replica %d: %w", cfg.ID, err))
		return
	}
	s.core = core
	s.step(c, partition.Tick{})
}

// request gives a client's request to the core, or keeps it while there is no leader to answer it.
func (s *shell) request(c actors.Context, r request) {
	if !s.open {
		s.keep(c, r)
		return
	}
	s.lastReq++
	s.askers[s.lastReq] = r.asker
	switch m := r.m.(type) {
	case partition.Append:
		if m.Acks == 0 { // the core does not reply to it
			delete(s.askers, s.lastReq)
		}
		m.Req = s.lastReq
		s.step(c, m)
	case partition.Propose:
		m.Req = s.lastReq
		s.step(c, m)
	case partition.Query:
		m.Req = s.lastReq
		s.step(c, m)
	case partition.Trim:
		m.Req = s.lastReq
		s.step(c, m)
	case partition.ChangeRemote:
		m.Req = s.lastReq
		s.step(c, m)
	case partition.Fence:
		m.Req = s.lastReq
		s.step(c, m)
	case partition.Erase:
		m.Req = s.lastReq
		s.step(c, m)
	case partition.Mark:
		m.Req = s.lastReq
		s.step(c, m)
	case partition.ChangeMembers:
		m.Req = s.lastReq
		s.step(c, m)
	case Watch:
		s.watches[m.ID], s.watchOf[s.lastReq] = s.lastReq, m.ID
		s.step(c, partition.Watch{
			Req: s.lastReq, From: m.From, MinBytes: m.MinBytes, Deadline: m.Deadline, Near: m.Near, Committed: m.Committed,
		})
	}
}

// keep lets a request wait for the core. Those whose asker has given up make room first.
func (s *shell) keep(c actors.Context, r request) {
	if len(s.early) >= MaxEarly {
		s.early = slices.DeleteFunc(s.early, request.over)
	}
	if len(s.early) >= MaxEarly {
		c.ReplyTo(r.asker, fault.New(fault.LeaderNotAvailable, "replica %d is loading and %d requests wait already",
			s.p.Config.ID, MaxEarly).WithHint("retry in a moment"))
		return
	}
	s.early = append(s.early, r)
}

// over reports whether nobody waits for the answer any longer. What was told never had anybody.
func (r request) over() bool { return !r.asker.IsZero() && !r.asker.Open() }

// unwatch forgets a watch and frees its asker. A watch that waits for the core to open is found among the
// early ones.
func (s *shell) unwatch(c actors.Context, u Unwatch) {
	for i, r := range s.early {
		if w, ok := r.m.(Watch); ok && w.ID == u.ID {
			c.ReplyTo(r.asker, partition.Reply{})
			s.early = slices.Delete(s.early, i, i+1)
			return
		}
	}
	req, ok := s.watches[u.ID]
	if !ok {
		return
	}
	s.reply(c, partition.Reply{Req: req})
	s.step(c, partition.Cancel{Req: req})
}

func (s *shell) configure(c actors.Context, m partition.Configure) {
	s.p.Config.Settings = m.Settings
	if s.core != nil {
		s.step(c, m)
	}
}

// step lets the core decide and carries the effects out.
func (s *shell) step(c actors.Context, in partition.Input) {
	if s.core == nil {
		return
	}
	now := c.Now()
	if s.p.Ahead != nil {
		s.core.SetClock(s.p.Ahead(now))
		s.core.DoubtClock(s.p.KnowsClock != nil && !s.p.KnowsClock())
	}
	if s.tails.shared > 0 {
		s.core.LimitCache(s.tails.share(s.tails.sharers.Load()))
	}
	e := effectsPool.Get().(*partition.Effects)
	*e = s.core.StepInto(now, in, *e)
	s.countTail(s.core.CachePeak())
	s.carryOut(c, in, e)
	*e = e.Emptied()
	effectsPool.Put(e)
}

// effectsPool has memory for effects. With thousands of replicas, a little that is in the CPU's cache beats some for each.
var effectsPool = sync.Pool{New: func() any { return new(partition.Effects) }}

func (s *shell) carryOut(c actors.Context, in partition.Input, e *partition.Effects) {
	for _, p := range e.Persist {
		s.persist(p)
	}
	if e.Read != nil {
		s.read(c, *e.Read)
	}
	if s.catchesUp && !s.core.CatchesUp() {
		s.catchesUp = false
		s.catchUps.leave(s.p.Config.ID)
	}
	if e.Spans != nil {
		s.measure(c, *e.Spans)
	}
	if e.Compact != nil {
		s.compact(c, *e.Compact)
	}
	if e.Rewrite != nil {
		s.erase(*e.Rewrite)
	}
	for _, q := range e.Enlist {
		s.enlist(q)
	}
	s.reportTransfer(e.Transfer)
	// Whoever gets a reply finds its effect in the view and in what the machine publishes.
	before := s.p.View.Load()
	if before == nil && e.View != nil && s.p.Replayed != nil {
		s.p.Replayed(s.machine) // before a message to others: it may say where they are
	}
	if e.View != nil {
		s.p.View.Store(e.View) // before followers hear of a commit: their readers come here for the next offset
	}
	s.send(e)
	opens := !s.open && e.View != nil && (e.View.Ready || (!e.View.Leader && e.View.LeaderReplica != 0))
	if s.untold = s.untold || e.Applied; s.untold && (s.open || opens) && s.p.Applied != nil {
		s.untold = false
		s.p.Applied(s.machine)
	}
	if e.View != nil {
		s.turn(before, e.View)
	}
	for _, r := range e.Replies {
		s.reply(c, r)
	}
	if e.View != nil {
		s.shown(e.View) // behind the replies: a writer does not wait for readers
	}
	s.wake(c, in, e.Wake)
	if e.Stop != nil {
		s.storageError(c, e.Stop)
		return
	}
	if opens {
		s.letIn(c)
	}
}

func (s *shell) letIn(c actors.Context) {
	s.open = true
	waiting := s.early
	s.early = nil
	for _, r := range waiting {
		if !r.over() {
			s.request(c, r)
		}
	}
}

// send gives away what is for other replicas. What is to be durable first, the core sends when it is.
func (s *shell) send(e *partition.Effects) {
	if s.p.Send == nil {
		return
	}
	if e.Permit != 0 {
		s.p.Permit(e.Permit)
	}
	for i := range e.Send {
		s.p.Send(&e.Send[i], false)
	}
	for i := range e.Bulk {
		s.p.Send(&e.Bulk[i], true)
	}
	for _, id := range e.Dismiss {
		s.p.Dismiss(id)
	}
}

func (s *shell) persist(p partition.Persist) {
	post, by, token := s.post, s.by, p.Token
	s.p.Store.Append(p.Class, p.Write, func(err error) {
		post(partition.Persisted{By: by, Token: token, Err: err})
	})
}

func (s *shell) enlist(q partition.Enlist) {
	post := s.post
	done := func(err error) { post(partition.Enlisted{Token: q.Token, Err: err}) }
	if s.p.Enlist == nil {
		done(fault.New(fault.InvalidTransactionState, "%s takes no part in transactions", s.p.Config.Name).
			WithHint("write to it without a transactional id"))
		return
	}
	s.p.Enlist(q, done)
}

func (s *shell) read(c actors.Context, r partition.Read) {
	store, id, by := s.p.Store, s.p.Config.ID, s.by
	if s.core.CatchesUp() && s.machine == nil { // the logs that the cluster itself needs wait for no other
		if s.catchesUp = s.catchUps.enter(id, c.Now()); !s.catchesUp {
			s.post(partition.Loaded{By: by, Lo: r.Lo, Hi: r.Hi})
			return
		}
	}
	c.Go(func() any {
		entries, err := store.Entries(id, r.Lo, r.Hi, r.MaxBytes, nil)
		return partition.Loaded{By: by, Lo: r.Lo, Hi: r.Hi, Entries: entries, Err: err}
	})
}

func (s *shell) measure(c actors.Context, m partition.Spans) {
	store, id, by := s.p.Store, s.p.Config.ID, s.by
	c.Go(func() any {
		got := partition.Measured{By: by, From: m.From}
		if got.Index, got.Err = segment.SeekFirst(store, id, m.First, m.From); got.Err == nil && m.Measure {
			got.Spans, got.Err = store.Spans(id, m.Known)
		}
		if w, ok := store.(state.Weigher); ok && m.Measure {
			got.Open = true
			got.NotYet = m.Dirt.Bytes == 0 || !w.Worth(m.Dirt)
		}
		return got
	})
}

func (s *shell) reply(c actors.Context, r partition.Reply) {
	asker, ok := s.askers[r.Req]
	if !ok {
		return
	}
	delete(s.askers, r.Req)
	if id, ok := s.watchOf[r.Req]; ok {
		delete(s.watchOf, r.Req)
		delete(s.watches, id)
	}
	c.ReplyTo(asker, r)
}

// wake sets the timer: the core names its next time in every Step.
func (s *shell) wake(c actors.Context, in partition.Input, at time.Time) {
	if _, ok := in.(partition.Tick); ok {
		s.alarm.Rang()
	}
	s.alarm.Set(c, at, partition.Tick{})
}

// storageError ends the activation: a restart would meet the same store. A full disk never comes here: the
// core waits until there is room.
func (s *shell) storageError(c actors.Context, err error) {
	s.core = nil
	c.Stop(err)
}

// stop leaves nothing that others could believe in. The runtime refuses what still waits.
func (s *shell) stop() {
	s.core = nil
	if s.learning != nil {
		s.learning.once()
	}
	s.countTail(0)
	s.hide()
}

// Name is the name of the replica with this id in the kind "partition".
func Name(id record.ReplicaID) string { return fmt.Sprintf("%d", id) }

package partition

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/partition/raftlog"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
	"github.com/millstream-io/millstream/state"
)

// Replica is one replica of one partition as a state machine. It is not safe for concurrent use: one actor
// owns it.
type Replica struct {
	cfg       Config
	log       *raftlog.Log
	node      *raft.RawNode // nil until the replay is over
	conf      raftpb.ConfState
	tail      state.Tail // as the next write will tell it
	class     state.Class
	producers *producer.State
	started   bool
	stopped   error

	term      uint64
	lead      uint64
	leading   bool
	ready     bool // leading, and an entry of this term is applied
	commit    uint64
	commitEnd record.Offset // the high watermark
	applied   uint64
	replay    uint64   // the next entry to read at start
	has       included // by snapshot, or the producers at the commit, and so not by applying entries
	snapped   included // what the newest durable snapshots hold; 0 where there is none

	remote    *tiered.List // nil if the log was never tiered
	committed int64        // see segment.View

	peers       []*peer
	rely        reliance
	election    election
	permit      permit
	transfer    transfer
	follow      follow
	quiet       quiet
	aheadMs     int64              // see SetClock
	doubtsClock bool               // see DoubtClock
	voters      []record.ReplicaID // of conf, for views
	members     members
	trim        trimming
	clean       cleaning
	erase       erasing
	cut         *cutting // nil: no backup has pinned the log
	durable     lasting
	damage      error     // not nil: an entry can't be read, so this replica does not want to lead
	witness     bool      // and it is one that the replay needed
	ledAt       time.Time // when somebody was last known to lead
	lastLead    uint64    // and who
	snaps       []snapshotSent

	gather  gather
	intake  intake
	holds   holds
	waits   [waitKinds][]waiter
	queries []query
	reading readIndex
	watches []watch

	writes    []issued // not yet persisted, in order
	write     building
	token     uint64
	stable    uint64 // the last index that is durable here, of entries written in this term
	fetching  bool   // a Read effect for a lagging follower is under way
	stale     bool   // and what it brings may be older than what compaction left
	persisted bool   // this Step learned that entries became durable
	full      error  // the disk refused a write for lack of room; nothing is issued until it is retried
	retryAt   time.Time

	acknowledged bool // this Step learned that a replica holds more of the log

	sinceSnapshot struct {
		entries, bytes int
		size           int // of the newest snapshot, in bytes
	}

	now       time.Time
	tickAt    time.Time
	deadline  time.Time // no request has an earlier one
	opened    []state.Entry
	immediate []raftpb.Message
	eff       Effects
	view      *segment.View
	viewStale bool
	epochs    []segment.EpochStart
}

// New makes a replica from what was loaded, or the first replica of a new group. It does nothing yet: the
// first Step, which may be a Tick, starts the replay. Errors: an incomplete Config, fault.CorruptRecord for a
// row that can't be read.
func New(c Config) (*Replica, error) {
	if err := c.setDefaults(); err != nil {
		return nil, err
	}
	r := &Replica{cfg: c, class: c.Settings.Class, producers: producer.New(), viewStale: true}
	open := r.openExisting
	switch {
	case c.Tail.First == 0 && c.Join:
		open = r.openJoining
	case c.Tail.First == 0:
		open = r.openNew
	}
	if err := open(); err != nil {
		return nil, fmt.Errorf("open replica %d of %s: %w", c.ID, c.Group, err)
	}
	r.term, r.commit = r.tail.Term, r.tail.Commit
	r.rebuildEpochs()
	return r, nil
}

// Step takes one input and says what must happen. It does no I/O and reads no clock; now must not go back.
// Byte slices in the input belong to the replica from then on.
func (r *Replica) Step(now time.Time, in Input) Effects { return r.StepInto(now, in, Effects{}) }

// StepInto is Step with memory for the lists of effects: those of room, which Effects.Emptied has returned.
func (r *Replica) StepInto(now time.Time, in Input, room Effects) Effects {
	r.now = now
	r.eff = room
	if r.stopped != nil {
		r.refuseStopped(in)
		return r.takeEffects()
	}
	if !r.started {
		r.started, r.ledAt = true, now
		r.startReplay()
	}
	r.dispatch(in)
	r.settle()
	if r.stepCut() {
		r.settle()
	}
	if r.expire() {
		r.settle()
	}
	for r.plan() {
		r.settle()
	}
	return r.finish()
}

func (r *Replica) dispatch(in Input) {
	switch in := in.(type) {
	case Append:
		r.onAppend(in)
	case Propose:
		r.onPropose(in)
	case Query:
		r.onQuery(in)
	case Watch:
		r.onWatch(in)
	case Cancel:
		r.onCancel(in)
	case Trim:
		r.onTrim(in)
	case ChangeRemote:
		r.onChangeRemote(in)
	case Fence:
		r.onFence(in)
	case Erase:
		r.onErase(in)
	case Mark:
		r.onMark(in)
	case Enlisted:
		r.onEnlisted(in)
	case Persisted:
		r.onPersisted(in)
	case Loaded:
		r.onLoaded(in)
	case Measured:
		r.onMeasured(in)
	case Compacted:
		r.onCompacted(in)
	case Rewritten:
		r.onRewritten(in)
	case Damaged:
		r.onDamaged(in)
	case Repaired:
		r.onRepaired()
	case TransferLeader:
		r.onTransferLeader(in)
	case TransferPrepared:
		r.transfer.preparing = false
	case ChangeMembers:
		r.onChangeMembers(in)
	case Dismissed:
		r.stop(ErrRemoved)
	case Received:
		r.onReceived(in.Message)
	case Tick:
		r.onTick()
	case Configure:
		r.onConfigure(in)
	case TrimCache:
		r.log.TrimCache()
		r.viewStale = true
	case DropCache:
		r.log.DropCache()
		r.viewStale = true
	default:
		r.dispatchLiveness(in)
	}
}

func (r *Replica) dispatchLiveness(in Input) {
	switch in := in.(type) {
	case Unreachable:
		r.onUnreachable(in)
	case ContactsChanged:
		r.onContactsChanged()
	case PeerEnded:
		r.onPeerEnded(in)
	case Permitted:
		r.onPermitted()
	default:
		must(false, "unknown input %T", in)
	}
}

// settle lets raft work until nothing moves any more: each proposal may make new work, and the other way
// round.
func (r *Replica) settle() {
	if r.node == nil || r.stopped != nil {
		return
	}
	for {
		r.drain()
		if r.stopped != nil {
			return
		}
		r.askReadIndex()
		if !r.pump() && !r.node.HasReady() {
			break
		}
	}
	r.releaseCommitted()
}

// finish turns what the Step gathered into effects.
func (r *Replica) finish() Effects {
	if r.erase.urgent {
		r.carryErasures()
	}
	r.issueWrite()
	r.askWanted()
	r.dropSent()
	r.askSpans()
	r.publish()
	if r.stopped == nil {
		r.eff.Wake = r.wake()
	}
	r.annotate()
	r.persisted, r.acknowledged = false, false
	clear(r.opened)
	r.opened = r.opened[:0]
	return r.takeEffects()
}

func (r *Replica) takeEffects() Effects {
	eff := r.eff
	r.eff = Effects{}
	return eff
}

// wake is the next time at which a Tick is needed. A single voter with nothing to wait for needs none.
func (r *Replica) wake() time.Time {
	at := earlier(r.deadline, r.permit.until)
	if r.cut.holds() {
		at = earlier(at, r.cut.holdUntil)
	}
	switch {
	case r.node == nil || !r.ticks():
	case r.leading:
		at = earlier(at, r.tickDue())
	default:
		at = earlier(at, r.electionAt())
	}
	if look := r.trim.lookAt; r.node != nil && !r.trim.asked && !look.IsZero() && (at.IsZero() || look.Before(at)) {
		at = look
	}
	return at
}

// ticks reports whether raft needs its clock: who leads alone has nobody to hear from, and who joins waits to be found.
func (r *Replica) ticks() bool {
	return !r.joins() && (!r.alone() || !r.leading && !r.members.sole || r.releases())
}

// alone reports whether this replica is the whole group.
func (r *Replica) alone() bool {
	c := &r.conf
	return len(c.Voters) == 1 && len(c.VotersOutgoing)+len(c.Learners) == 0 && c.Voters[0] == uint64(r.cfg.ID)
}

func (r *Replica) onTick() {
	switch {
	case r.node == nil || !r.ticks():
	case r.leading:
		r.onLeaderTimer()
	default:
		r.onElectionTimer()
	}
}

func (r *Replica) nextTick() time.Time { return after(r.now, r.cfg.TickInterval) }

// after is the same time for all replicas of a member, so that what they have to say to another leaves together.
func after(t time.Time, every time.Duration) time.Time {
	return t.Add(every - time.Duration(t.UnixNano()%int64(every)))
}

// earlier is the first of two times, of which a zero one never comes.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// SetClock says how far the time of the next Steps is ahead of what most members say. Records get their append time and
// their age by that: one wrong clock must not let retention take what is young.
func (r *Replica) SetClock(ahead time.Duration) { r.aheadMs = ahead.Milliseconds() }

// DoubtClock says whether the node has yet to compare its clock with another. Until it has, the replica deletes nothing by that
// clock. Only a partition's sole replica can lead so early.
func (r *Replica) DoubtClock(doubts bool) { r.doubtsClock = doubts }

// LimitCache replaces Config.MaxTailCacheBytes. The cache shrinks with the next applied entry, or with TrimCache.
func (r *Replica) LimitCache(bytes int) {
	r.cfg.MaxTailCacheBytes = bytes
	r.log.SetBudget(bytes)
}

// CachePeak is the most bytes that the tail cache has held since the last DropCache.
func (r *Replica) CachePeak() int { return r.log.CachePeak() }

// wallMs is what time it is, in ms since 1970, by the clocks of all members and not by that of this one alone.
func (r *Replica) wallMs() int64 { return r.now.UnixMilli() - r.aheadMs }

// due notes the deadline of a request.
func (r *Replica) due(at time.Time) {
	if !at.IsZero() && (r.deadline.IsZero() || at.Before(r.deadline)) {
		r.deadline = at
	}
}

func (r *Replica) reply(p Reply) {
	p.Epoch = record.Epoch(r.term)
	p.LogStart = r.earliest()
	r.eff.Replies = append(r.eff.Replies, p)
}

func (r *Replica) refuse(req ReqID, err error) {
	r.reply(Reply{Req: req, Base: segment.NoOffset, AppendTimeMs: -1, Err: err})
}

func (r *Replica) notLeader() error {
	if r.leading {
		return fault.New(fault.NotLeader, "replica %d of %s leads epoch %d but has committed nothing in it yet",
			r.cfg.ID, r.cfg.Name, r.term).WithHint("try again in a moment")
	}
	if r.lead == 0 {
		return fault.New(fault.NotLeader, "nobody leads %s at the moment", r.cfg.Name).WithHint("try again in a moment")
	}
	return fault.New(fault.NotLeader, "replica %d does not lead %s, replica %d does", r.cfg.ID, r.cfg.Name, r.lead).
		WithHint("refresh the metadata and ask the leader")
}

// stop answers everybody and says that the replica can't go on.
func (r *Replica) stop(err error) {
	r.stopped = err
	r.eff.Stop = err
	r.leading, r.ready, r.viewStale = false, false, true
	code := fault.StorageError
	if errors.Is(err, ErrRemoved) {
		code = fault.NotLeader
	}
	told := fault.New(code, "replica %d of %s stopped: %w", r.cfg.ID, r.cfg.Name, err).
		WithHint("the append may or may not be in the log: retry against the leader")
	r.dropRequests(told, r.hasStopped(code))
	for _, w := range r.watches {
		r.refuse(w.Req, told)
	}
	r.watches = nil
}

func (r *Replica) hasStopped(code fault.Code) error {
	return unapplied.Mark(fault.New(code, "replica %d of %s has stopped: %w", r.cfg.ID, r.cfg.Name, r.stopped))
}

func (r *Replica) refuseStopped(in Input) {
	err := r.hasStopped(fault.NotLeader)
	switch in := in.(type) {
	case Append:
		if in.Acks != 0 {
			r.refuse(in.Req, err)
		}
	case Propose:
		r.refuse(in.Req, err)
	case Query:
		r.refuse(in.Req, err)
	case Watch:
		r.refuse(in.Req, err)
	case Trim:
		r.refuse(in.Req, err)
	case ChangeRemote:
		r.refuse(in.Req, err)
	case Fence:
		r.refuse(in.Req, err)
	case Erase:
		r.refuse(in.Req, err)
	case Mark:
		r.refuse(in.Req, err)
	case ChangeMembers:
		r.refuse(in.Req, err)
	}
}

// publish makes a new view where readers would see a difference.
func (r *Replica) publish() {
	if r.viewStale && r.node != nil {
		r.viewStale = false
		if r.voters == nil {
			r.voters, _, _ = r.Members()
		}
		// Behind an installed log start there may be nothing yet: what is not here is not shown as missing.
		start := r.tail.LogStart
		highWatermark, end := max(r.commitEnd, start), max(r.log.End().Next(), start)
		r.producers.ForgetAborted(start)
		r.view = segment.New(segment.View{
			Replica: r.cfg.ID, Leader: r.leading, Ready: r.ready, Epoch: record.Epoch(r.term),
			LeaderReplica: record.ReplicaID(r.lead), Voters: r.voters, InSync: r.follow.inSync, LogStart: start,
			VotersSettled: r.votersSettled(), Tombstones: r.clean.marks.Tombstones, Cleaned: r.clean.marks.Newest.Cleaned,
			Aborts: r.producers.Aborts(), Remote: r.remote, Committed: r.committed, CompactionEnd: r.clean.end, LastErasure: r.erase.through,
			HighWatermark: highWatermark, LastStable: r.lastStable(), LogEnd: end, Epochs: r.epochs, Open: r.producers.OpenTransactions(),
			Erasures: len(r.erase.waiting), Damaged: r.damage != nil, Witness: r.witness, Copied: r.members.pace.copied,
			LastLeader: record.ReplicaID(r.lastLead), Incarnation: r.cfg.Incarnation, Pinned: r.cut != nil, MirrorFence: r.producers.MirrorFence(),
		}, r.commit, r.shown())
		r.eff.View = r.view
	}
	for i := range r.eff.Replies {
		if r.eff.Replies[i].View == pendingView {
			r.eff.Replies[i].View = r.view
		}
	}
}

// pendingView marks replies that get the view of the end of the Step.
var pendingView = &segment.View{}

func (r *Replica) rebuildEpochs() {
	terms := r.log.Terms()
	r.epochs = make([]segment.EpochStart, len(terms))
	for i, t := range terms {
		r.epochs[i] = segment.EpochStart{Epoch: record.Epoch(t.Term), Start: t.Offset}
	}
	r.viewStale = true
}

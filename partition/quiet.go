package partition

import (
	"bytes"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/millstream-io/millstream/partition/liveness"
)

// quiet is the tick clock of a leader. It stops (the group quiesces) while there is nothing to do, and each follower has the
// whole log or is on a node that is down. While the leader only waits, the ticks back off.
//
// Nodes of older builds have no node heartbeats. Followers there get a marked raft heartbeat, the sign, once per election timeout
// instead, and respond to it.
//
// With ticks of 100 ms and two followers:
//
//	a record is appended                 the leader wakes up, and ticks
//	it is committed, one follower lags   there is no work, but the leader may not sleep; while nothing moves, it ticks after
//	                                     200, 400 … 3,200 ms
//	both have confirmed the commit       it sleeps: no replica of the group has a timer
//	a follower's node goes down          it sleeps on, since it still has a majority and could not send that follower anything
//	that node comes back                 it requests a permit, and wakes up when it has one
//
// Special cases:
//   - Waking for a follower needs a permit (permit.go), because one node that comes back concerns thousands of groups.
//     Waking for work, such as an append, needs none.
//   - Ticks do not back off while the leader may have to act on a timeout; see isUrgent.
//   - A leader without a reachable majority never sleeps: its ticks make raft step down.
//   - A replica that was removed and is still present keeps the leader awake, which releases it at each tick.
type quiet struct {
	asleep      bool
	wakePending bool // asleep, but a follower needs entries: the leader waits for a permit

	backOff      int    // doublings of the time between ticks
	last, commit uint64 // of the log at the last tick

	still    int       // consecutive ticks in which only the need for signs prevented sleep
	signedAt time.Time // the last sign, while asleep; zero if no follower needs one
}

// maxTickBackoff lets a tick interval of 100 ms grow to 3.2 s.
const maxTickBackoff = 5

// sign marks the heartbeats of a quiet leader. The response carries it too if the follower cannot be quiet.
var sign = []byte("quiet")

// quiescence is how far a leader may quiesce.
type quiescence uint8

const (
	keepTicking quiescence = iota
	sleepWithSigns
	sleepFully
)

// awaken restarts the clock.
func (r *Replica) awaken() {
	if r.quiet.asleep {
		r.tickAt = r.nextTick()
		r.quiet = quiet{}
		for _, p := range r.peers {
			p.movedAt = r.now // the time asleep does not count as a lack of progress
		}
	}
}

// resetTickBackoff returns to the normal tick interval.
func (r *Replica) resetTickBackoff() {
	if r.quiet.backOff > 0 {
		r.tickAt = r.nextTick()
		r.quiet.backOff = 0
	}
}

// planTicks runs at the end of each Step.
func (r *Replica) planTicks() {
	q := &r.quiet
	if !r.leading || !r.ticks() {
		*q = quiet{}
		return
	}
	if r.hasWork() {
		r.awaken()
		if q.backOff > 0 && (r.logMoved() || r.isUrgent()) {
			r.resetTickBackoff()
		}
		return
	}
	allowed := r.allowedQuiescence()
	sendsSigns := !q.signedAt.IsZero()
	switch {
	case allowed == sleepFully && !q.asleep: // no tick follows, so this is the last chance for a tick's bookkeeping
		r.countInSync()
		r.forgetDeadline()
		r.write.flushCommit()
		*q = quiet{asleep: true}
	case allowed == sleepFully:
		q.wakePending = false
		q.signedAt = time.Time{}
	case !q.asleep: // a sleep with signs begins in tick
	case sendsSigns && allowed == sleepWithSigns:
	case sendsSigns:
		r.awaken()
	default:
		q.wakePending = true
	}
}

// logMoved reports whether the log or its commit index has advanced since the last tick.
func (r *Replica) logMoved() bool {
	return r.log.End().Index != r.quiet.last || r.commit != r.quiet.commit
}

// hasWork reports whether a leader has to tick regardless of its followers' progress.
func (r *Replica) hasWork() bool {
	last := r.log.End().Index
	hasOpenEntries := r.commit < last || r.applied < last || len(r.intake.queue) > 0
	return !r.ready || hasOpenEntries || r.hasDuties()
}

// hasDuties reports whether something needs each tick.
func (r *Replica) hasDuties() bool {
	awaitsPeers := len(r.queries)+len(r.snaps) > 0 || r.changesMembers()
	givesUpLead := r.full != nil || r.aside() || r.left() || r.transfers()
	return awaitsPeers || givesUpLead || !r.reachesMajority(notDown)
}

func (r *Replica) changesMembers() bool {
	return r.members.wanted.voters != nil || r.members.cancel || r.members.coming != 0 || len(r.conf.VotersOutgoing) > 0
}

// isUrgent reports whether ticks must not back off. Without a present majority only raft's own heartbeats keep the
// leader in office, and a follower on an older build campaigns if it misses them.
func (r *Replica) isUrgent() bool {
	return r.hasDuties() || r.stalled() || !r.reachesMajority((*peer).present) || slices.ContainsFunc(r.peers, r.needsSign)
}

// allowedQuiescence decides from the followers' progress how far a leader without work may quiesce.
func (r *Replica) allowedQuiescence() quiescence {
	all := sleepFully
	for _, ids := range [...][]uint64{r.conf.Voters, r.conf.Learners} {
		for _, id := range ids {
			if id == uint64(r.cfg.ID) {
				continue
			}
			switch p := r.peer(id); {
			case p.contact.State == liveness.Down: // the leader is notified when that node comes back
			case p.contact.State == liveness.Unknown && r.answers(id):
				all = sleepWithSigns
			case !p.present() || !p.relies: // its election timer may run
				return keepTicking
			case p.commit < r.commit: // its consumers would never see the last records
				return keepTicking
			}
		}
	}
	if r.releases() || !r.followersHaveAll() {
		return keepTicking
	}
	return all
}

// followersHaveAll reports whether each follower that can be reached holds the whole log.
func (r *Replica) followersHaveAll() bool {
	all := true
	last := r.log.End().Index
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if !all || id == uint64(r.cfg.ID) || !notDown(r.peer(id)) {
			return
		}
		hasWholeLog := p.State == tracker.StateReplicate && p.Match == last
		all = r.answers(id) && hasWholeLog
	})
	return all
}

// releases reports whether a replica that was removed may still rely on this leader.
func (r *Replica) releases() bool {
	return slices.ContainsFunc(r.peers, func(p *peer) bool { return p.present() && !r.member(p.id) })
}

// tickDue is when a leader needs a Tick; zero for never.
func (r *Replica) tickDue() time.Time {
	switch q := &r.quiet; {
	case !q.asleep:
		return r.tickAt
	case q.signedAt.IsZero():
		return time.Time{}
	default:
		return after(q.signedAt, r.timeout())
	}
}

func (r *Replica) onLeaderTimer() {
	if at := r.tickDue(); at.IsZero() || r.now.Before(at) {
		return
	}
	r.refreshContacts()
	missedSign := func(p *peer) bool { return r.needsSign(p) && p.heardAt.Before(r.quiet.signedAt) }
	switch {
	case !r.quiet.asleep:
		r.tick()
	case slices.ContainsFunc(r.peers, missedSign):
		r.awaken() // raft steps down if a majority is unreachable
	default:
		r.sendSign()
	}
}

// tick is one tick of a leader.
func (r *Replica) tick() {
	moved := r.noteProgress()
	if !moved {
		r.write.flushCommit()
	}
	r.tickRaft()
	r.giveUpSnapshots()
	r.stepAside()
	r.stepMembers()
	r.requestDismissal()
	r.countInSync()
	r.countCopied()
	r.members.mark = r.commit
	for _, p := range r.peers {
		if p.present() && !r.member(p.id) {
			r.say(raftpb.MsgHeartbeat, p.id, 0, release)
		}
	}
	q := &r.quiet
	q.backOff = min(q.backOff+1, maxTickBackoff)
	if moved || r.isUrgent() {
		q.backOff = 0
	}
	r.tickAt = r.afterTicks(1 << q.backOff)
	if at := r.stallAt(); at.After(r.now) && at.Before(r.tickAt) { // the backoff must not delay noticing a disk that hangs
		r.tickAt = at
	}
	q.still++
	if r.hasWork() || r.allowedQuiescence() != sleepWithSigns {
		q.still = 0
	} else if q.still >= r.cfg.ElectionTicks/2 {
		r.sendSign()
	}
}

// noteProgress reports whether the log or a follower has moved since the last tick.
func (r *Replica) noteProgress() bool {
	last := r.log.End().Index
	moved := r.logMoved()
	r.quiet.last = last
	r.quiet.commit = r.commit
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id == uint64(r.cfg.ID) {
			return
		}
		p := r.peer(id)
		p.moved = pr.Match != p.match
		p.match = pr.Match
		moved = moved || p.moved
		if p.moved || pr.Match == last {
			p.movedAt = r.now
		}
	})
	return moved
}

// tickRaft lets raft send heartbeats and check its quorum. A present follower counts as active however late it responds, so that
// load alone never deposes a leader. A leader whose majority is down steps down within four ticks instead of twenty.
func (r *Replica) tickRaft() {
	ticks := 1
	if !r.reachesMajority(notDown) {
		ticks = max(r.cfg.ElectionTicks/2, 1)
	}
	for ; ticks > 0 && r.node.BasicStatus().RaftState == raft.StateLeader; ticks-- {
		r.node.Tick()
	}
	for _, p := range r.peers {
		countsAsActive := p.present() && r.member(p.id)
		if countsAsActive && !r.progress(p.id).RecentActive {
			r.respondFor(p.id)
		}
	}
}

// respondFor gives raft a heartbeat response on behalf of a follower, which makes raft send the entries that the follower lacks.
func (r *Replica) respondFor(id uint64) {
	if err := r.node.Step(raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: id, To: uint64(r.cfg.ID), Term: r.term}); err != nil {
		r.cfg.Observer.dropped("message that raft refused")
	}
}

// needsHeartbeat reports whether one of raft's periodic heartbeats would give the follower or the leader any new information.
func (r *Replica) needsHeartbeat(id uint64) bool {
	p := r.peer(id)
	if !p.present() || !p.relies { // the handshake of peers.go is not complete
		return notDown(p)
	}
	switch pr := r.progress(id); {
	case pr.State != tracker.StateReplicate: // raft probes again only after a response
		return true
	case pr.Match < r.log.End().Index: // appends are in flight
		return pr.IsLearner || r.now.Sub(p.movedAt) >= r.timeout()
	default:
		return !p.moved && p.commit < r.commit
	}
}

func (r *Replica) needsSign(p *peer) bool {
	return p.contact.State == liveness.Unknown && r.member(p.id)
}

// sendSign tells the followers on older builds that the leader is alive and idle.
func (r *Replica) sendSign() {
	r.quiet = quiet{asleep: true, signedAt: r.now}
	for _, p := range r.peers {
		if r.needsSign(p) {
			r.say(raftpb.MsgHeartbeat, p.id, r.commit, sign)
		}
	}
}

// hearSign removes the sign from a message before raft sees it, and reports whether the leader may be silent until the next sign.
func (r *Replica) hearSign(m *raftpb.Message) (signed bool) {
	signed = bytes.Equal(m.Context, sign)
	if m.Type == raftpb.MsgHeartbeat {
		fromLeader := m.From == r.lead && m.Term == r.term
		signed = signed && fromLeader && m.Commit == r.log.End().Index
		if signed { // otherwise raft echoes the sign in its response, which wakes the leader
			m.Context = nil
		}
		return signed
	}
	if signed {
		m.Context = nil
	}
	sendsSigns := !r.quiet.signedAt.IsZero()
	acceptsSign := !signed && m.Type == raftpb.MsgHeartbeatResp && m.Term == r.term
	if sendsSigns && !acceptsSign {
		r.awaken()
	}
	return false
}

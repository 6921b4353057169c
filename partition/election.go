package partition

import (
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/proto/backoff"
)

// election is the election timer of a replica that does not lead. Raft's own clock is stopped on such a replica: it would need
// ten ticks a second, and would let all groups of a node campaign at once, repeatedly.
//
//	a leader is known ── silent, ended, or its node is down ──▶ wait for the turn ──▶ due ── permit ──▶ campaign ── back off ──▶ due …
//
// Raft avoids split votes with random timeouts. Here all followers learn of the leader's end at once, so they take
// turns instead, one tick apart. With the voters 1, 2 and 3, when the node of the leader 1 goes down:
//
//	partition 0   2 campaigns at the next tick, 3 at the one after
//	partition 1   3 campaigns at the next tick, 2 at the one after
//
// The pre-vote of the first makes the second postpone its campaign, so the first wins.
//
// Special cases:
//   - Until a replica has known a leader, it gives the group's first voter two to three election timeouts, so that the
//     leaders of new topics are where the placement wants them.
//   - A pre-vote from a replica with an older log brings the own campaign forward, because that replica cannot get this
//     one's vote.
//   - A pre-vote from the known leader shows that it has restarted, so there is no need to wait for its timeout.
//   - When too many voters have rejected a candidate, it tries again within half a timeout, and does not wait for the
//     remaining votes.
//   - Learners and replicas that abstain never campaign. They greet the voters, so that a sleeping leader wakes up and
//     tells them.
type election struct {
	at       time.Time // when the leader times out, or the next campaign is due
	due      bool      // waits for a permit, or for a reachable majority
	tries    int       // campaigns since a leader was known, or a peer connected
	terms    int       // terms begun since a leader was known
	votesAt  time.Time // until then votes may be in flight, and no campaign should disrupt them
	yielded  bool      // this campaign was postponed for another replica's; only once, since that one may never win
	rejected int       // votes against this candidate
}

const (
	// pledgeTimeouts is how many election timeouts a follower waits for the pledge of a leader whose node is up. That node would
	// report the leader's end, so silence only means that the leader is busy.
	pledgeTimeouts = 10
	maxBackoff     = 4 // doublings of the delay between campaigns
)

func (r *Replica) timeout() time.Duration {
	return time.Duration(r.cfg.ElectionTicks) * r.cfg.TickInterval
}

// jitter returns a duration below most. It is derived from the replica and the time, so that a run can be replayed.
func (r *Replica) jitter(most time.Duration) time.Duration {
	return time.Duration(rand.NewPCG(uint64(r.cfg.ID), uint64(r.now.UnixNano())).Uint64() % uint64(most))
}

func (e *election) set(at time.Time) {
	e.at = at
	e.due = false
}

// afterTicks returns the time of the nth next tick. Ticks are aligned for all replicas of a node.
func (r *Replica) afterTicks(n int) time.Time {
	return r.nextTick().Add(time.Duration(n-1) * r.cfg.TickInterval)
}

// awaitLeader restarts the timeout for the leader's silence.
func (r *Replica) awaitLeader() {
	ticks := r.cfg.ElectionTicks * 3 / 2
	switch {
	case r.left():
		ticks = 1 // see requestDismissal
	case r.peer(r.lead).contact.State == liveness.Up && r.rely.over < r.term: // its node has not reported the end of this term
		ticks = pledgeTimeouts * r.cfg.ElectionTicks
	}
	r.election = election{at: r.afterTicks(ticks)}
}

// loseLeader forgets the leader first: a replica grants no vote while it knows a leader.
func (r *Replica) loseLeader() {
	if r.leading || r.lead == raft.None {
		return
	}
	err := r.node.ForgetLeader()
	must(err == nil, "forget the leader: %v", err)
	r.awaitTurn()
}

// awaitTurn schedules the first campaign. Voters use different ticks, so that one of them gets all votes.
func (r *Replica) awaitTurn() {
	e := &r.election
	self := uint64(r.cfg.ID)
	candidates := slices.DeleteFunc(slices.Clone(r.conf.Voters), func(id uint64) bool {
		if id == self {
			return false
		}
		return id == r.lastLead || !notDown(r.peer(id)) // its turn would pass unused
	})
	var at time.Time
	switch preferred := r.preferred(); {
	case preferred == self:
		at = r.nextTick()
	case slices.Contains(candidates, preferred):
		at = r.now.Add(2*r.timeout() + r.jitter(r.timeout()))
	default: // varies by group, so that one node does not get all leaders
		turn := max(slices.Index(candidates, self), 0) + int(uint32(r.cfg.Group.Partition))
		at = r.afterTicks(1 + turn%max(len(candidates), 1))
	}
	if at.Before(e.votesAt) {
		at = e.votesAt
	}
	e.tries = 0
	e.set(at)
}

// preferred returns the replica that should lead if this incarnation has not known a leader yet, or raft.None.
func (r *Replica) preferred() uint64 {
	if r.lastLead != raft.None || len(r.cfg.Voters) < 2 {
		return raft.None
	}
	return uint64(r.cfg.Voters[0])
}

// awaitVotes gives a running election time to finish. Its votes need an fsync, so each failed election gives the next one more
// time.
func (r *Replica) awaitVotes() {
	e := &r.election
	e.votesAt = r.now.Add(r.timeout() * time.Duration(1+min(e.terms, maxBackoff)))
	e.terms++
	e.rejected = 0
	e.set(e.votesAt.Add(r.jitter(r.timeout())))
}

// noteElection inspects a message before raft processes it.
func (r *Replica) noteElection(m *raftpb.Message) {
	isPreVote := m.Type == raftpb.MsgPreVote && m.Term > r.term
	isRejection := m.Type == raftpb.MsgVoteResp && m.Term == r.term && m.Reject
	leaderless := r.lead == raft.None
	switch {
	case r.leading:
	case isPreVote && m.From == r.lead:
		r.loseLeader() // the leader has restarted
	case isPreVote && leaderless && r.now.After(r.election.votesAt):
		r.noteRival(m)
	case isRejection && leaderless:
		r.noteRejection()
	}
}

// noteRival moves the own campaign because of another replica's pre-vote.
func (r *Replica) noteRival(m *raftpb.Message) {
	e := &r.election
	end := r.log.End()
	hasOlderLog := m.LogTerm < end.Term || m.LogTerm == end.Term && m.Index < end.Index
	if hasOlderLog { // the sender needs this replica to campaign
		if soon := r.nextTick(); !e.due && soon.Before(e.at) {
			e.set(soon)
		}
		return
	}
	later := r.afterTicks(3)
	wouldCollide := e.due || e.at.Before(later)
	if wouldCollide && !e.yielded {
		e.set(later)
		e.yielded = true
	}
}

// noteRejection counts a vote against this candidate, and ends an election that it cannot win any more.
func (r *Replica) noteRejection() {
	e := &r.election
	e.rejected++
	reachable := 1 // this replica
	for _, id := range r.conf.Voters {
		if id != uint64(r.cfg.ID) && notDown(r.peer(id)) {
			reachable++
		}
	}
	if reachable-e.rejected <= len(r.conf.Voters)/2 { // the votes are split
		e.votesAt = r.now
		e.set(r.now.Add(r.jitter(r.timeout() / 2)))
	}
}

// fromLeader reports whether raft has accepted a message as coming from its leader.
func (r *Replica) fromLeader(m *raftpb.Message) bool {
	onlyLeadersSend := m.Type == raftpb.MsgApp || m.Type == raftpb.MsgHeartbeat || m.Type == raftpb.MsgSnap
	return onlyLeadersSend && m.Term == r.term && m.From == r.lead
}

// electionAt is when a replica that does not lead needs a Tick; zero for never.
func (r *Replica) electionAt() time.Time {
	if r.election.due || r.relies() {
		return time.Time{}
	}
	return r.election.at
}

func (r *Replica) onElectionTimer() {
	e := &r.election
	if at := r.electionAt(); at.IsZero() || r.now.Before(at) {
		return
	}
	if r.refreshContacts() { // a peer has come or gone, and the timer was set anew for that
		return
	}
	switch {
	case r.left():
		r.requestDismissal()
		e.set(r.nextTick())
	case r.lead != raft.None:
		r.loseLeader()
	case r.abstains() || slices.Contains(r.conf.Learners, uint64(r.cfg.ID)):
		r.greet()
		e.set(r.afterTicks(r.cfg.ElectionTicks))
	default:
		e.due = true
	}
}

// greet wakes the leader, if there is one.
func (r *Replica) greet() {
	for _, id := range r.conf.Voters {
		if id != uint64(r.cfg.ID) && r.peer(id).contact.State == liveness.Up {
			r.say(raftpb.MsgHeartbeatResp, id, 0, greeting)
		}
	}
}

// wantsCampaign reports whether only a permit is missing. Without a reachable majority, no campaign starts until a peer connects.
func (r *Replica) wantsCampaign() bool {
	return r.election.due && r.lead == raft.None && r.reachesMajority(notDown)
}

func (r *Replica) campaign() {
	e := &r.election
	first := 2 * r.cfg.TickInterval
	delay := backoff.Policy{Min: first, Max: first << maxBackoff}.Delay(e.tries)
	e.tries++
	e.yielded = false
	e.set(r.now.Add(delay + r.jitter(delay/2)))
	err := r.node.Campaign()
	must(err == nil, "campaign: %v", err)
}

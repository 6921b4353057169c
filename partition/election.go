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

// election is the timer of a replica that does not lead. Raft's own clock stands there: it would need ten ticks a second, and
// would let all groups of a node campaign at once, again and again.
//
//	a leader is known ── silent, ended, or its node is down ──▶ wait for the turn ──▶ due ── permit ──▶ campaign ── back off ──▶ due …
type election struct {
	at       time.Time // when the leader is given up, or the next campaign is due
	due      bool      // it waits for a permit, or for a majority that it can reach
	tries    int       // campaigns since a leader was known, or a peer came
	terms    int       // that have begun since a leader was known
	votesAt  time.Time // until then votes may be on their way, and nobody should disturb them
	yielded  bool      // it has put this campaign off for another's; only once, since that one may never win
	rejected int       // votes against this candidate
}

const (
	// pledgeTimeouts is how many election timeouts a follower waits for the pledge of a leader whose node is up. That node tells of
	// the leader's end, so silence only means that it is busy.
	pledgeTimeouts = 10
	mostBackOff    = 4 // doublings of the pause between campaigns
)

func (r *Replica) timeout() time.Duration {
	return time.Duration(r.cfg.ElectionTicks) * r.cfg.TickInterval
}

// jitter is a duration below most. It follows from the replica and the time, so that a run can be replayed.
func (r *Replica) jitter(most time.Duration) time.Duration {
	return time.Duration(rand.NewPCG(uint64(r.cfg.ID), uint64(r.now.UnixNano())).Uint64() % uint64(most))
}

func (e *election) set(at time.Time) { e.at, e.due = at, false }

// afterTicks is the time of a tick, which is the same for all replicas of a node.
func (r *Replica) afterTicks(n int) time.Time {
	return r.nextTick().Add(time.Duration(n-1) * r.cfg.TickInterval)
}

// awaitLeader begins the time for which the leader may be silent.
func (r *Replica) awaitLeader() {
	ticks := r.cfg.ElectionTicks * 3 / 2
	switch {
	case r.left():
		ticks = 1 // see takeLeave
	case r.peer(r.lead).contact.State == liveness.Up && r.rely.over < r.term:
		ticks = pledgeTimeouts * r.cfg.ElectionTicks
	}
	r.election = election{at: r.afterTicks(ticks)}
}

// loseLeader forgets the leader first: a replica gives no vote while it believes in one.
func (r *Replica) loseLeader() {
	if r.leading || r.lead == raft.None {
		return
	}
	err := r.node.ForgetLeader()
	must(err == nil, "forget the leader: %v", err)
	r.awaitTurn()
}

// awaitTurn sets the first campaign. Voters take different ticks, so that one of them gets all votes.
func (r *Replica) awaitTurn() {
	e, self := &r.election, uint64(r.cfg.ID)
	others := slices.DeleteFunc(slices.Clone(r.conf.Voters), func(id uint64) bool {
		return id != self && (id == r.lastLead || !notDown(r.peer(id)))
	})
	var at time.Time
	switch preferred := r.preferred(); {
	case preferred == self:
		at = r.nextTick()
	case slices.Contains(others, preferred):
		at = r.now.Add(2*r.timeout() + r.jitter(r.timeout()))
	default: // by the group, so that not the same node gets all leaders
		turn := max(slices.Index(others, self), 0) + int(uint32(r.cfg.Group.Partition))
		at = r.afterTicks(1 + turn%max(len(others), 1))
	}
	if at.Before(e.votesAt) {
		at = e.votesAt
	}
	e.tries = 0
	e.set(at)
}

// preferred is the replica that is to lead where this life has not known a leader yet, or raft.None.
func (r *Replica) preferred() uint64 {
	if r.lastLead != raft.None || len(r.cfg.Voters) < 2 {
		return raft.None
	}
	return uint64(r.cfg.Voters[0])
}

// awaitVotes leaves time to an election that is under way. Its votes have to be synced, so each one that fails gets the next more.
func (r *Replica) awaitVotes() {
	e := &r.election
	e.votesAt = r.now.Add(r.timeout() * time.Duration(1+min(e.terms, mostBackOff)))
	e.terms, e.rejected = e.terms+1, 0
	e.set(e.votesAt.Add(r.jitter(r.timeout())))
}

// noteElection takes in a message that raft is about to see.
func (r *Replica) noteElection(m *raftpb.Message) {
	e := &r.election
	switch {
	case r.leading:
	case m.Type == raftpb.MsgPreVote && m.Term > r.term && m.From == r.lead:
		r.loseLeader() // it has begun anew
	case m.Type == raftpb.MsgPreVote && m.Term > r.term && r.lead == raft.None && r.now.After(e.votesAt):
		end := r.log.End()
		if m.LogTerm < end.Term || m.LogTerm == end.Term && m.Index < end.Index { // it cannot win, and waits for this one
			if soon := r.nextTick(); !e.due && soon.Before(e.at) {
				e.set(soon)
			}
		} else if later := r.afterTicks(3); !e.yielded && (e.due || e.at.Before(later)) {
			e.set(later)
			e.yielded = true
		}
	case m.Type == raftpb.MsgVoteResp && m.Term == r.term && m.Reject && r.lead == raft.None:
		possible := -e.rejected
		for _, id := range r.conf.Voters {
			if id != uint64(r.cfg.ID) && notDown(r.peer(id)) {
				possible++
			}
		}
		e.rejected++
		if possible <= len(r.conf.Voters)/2 { // the votes are split
			e.votesAt = r.now
			e.set(r.now.Add(r.jitter(r.timeout() / 2)))
		}
	}
}

// fromLeader reports whether raft has taken a message as one of its leader.
func (r *Replica) fromLeader(m *raftpb.Message) bool {
	return m.Term == r.term && m.From == r.lead && (m.Type == raftpb.MsgApp || m.Type == raftpb.MsgHeartbeat || m.Type == raftpb.MsgSnap)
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
	if at := r.electionAt(); at.IsZero() || r.now.Before(at) || r.refreshContacts() {
		return
	}
	switch {
	case r.left():
		r.takeLeave()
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

// wantsCampaign reports whether only a permit is missing. Without a majority nothing is tried until a peer comes.
func (r *Replica) wantsCampaign() bool {
	return r.election.due && r.lead == raft.None && r.reachesMajority(notDown)
}

func (r *Replica) campaign() {
	e := &r.election
	first := 2 * r.cfg.TickInterval
	delay := backoff.Policy{Min: first, Max: first << mostBackOff}.Delay(e.tries)
	e.tries, e.yielded = e.tries+1, false
	e.set(r.now.Add(delay + r.jitter(delay/2)))
	err := r.node.Campaign()
	must(err == nil, "campaign: %v", err)
}

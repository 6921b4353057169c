package partition

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/millstream-io/millstream/proto/record"
)

// follow tracks the in-sync replicas (ISR): those that respond, and hold what was committed an election timeout ago.
type follow struct {
	inSync    []record.ReplicaID // as published in the last view
	marks     [2]uint64          // the commit index when the last two periods began
	until     time.Time          // when this period ends
	commit    uint64             // the commit index at the last count
	countedAt time.Time
}

// countInSync recomputes and publishes the in-sync replicas. It runs at each tick of a leader, and when a peer connects or
// disconnects.
func (r *Replica) countInSync() {
	f := &r.follow
	if !r.ready || !r.ticks() {
		return
	}
	if r.now.Sub(f.countedAt) >= r.timeout() { // the leader has slept through whole periods
		f.marks = [2]uint64{f.commit, f.commit}
	}
	f.commit, f.countedAt = r.commit, r.now
	if !r.now.Before(f.until) {
		f.marks, f.until = [2]uint64{f.marks[1], r.commit}, r.now.Add(r.timeout())
	}
	var room [5]record.ReplicaID
	now := room[:0]
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if slices.Contains(r.conf.Voters, id) && (id == uint64(r.cfg.ID) || r.answers(id) && p.Match > 0 && p.Match >= f.marks[0]) {
			now = append(now, record.ReplicaID(id))
		}
	})
	if !slices.Equal(now, f.inSync) {
		f.inSync, r.viewStale = slices.Clone(now), true
	}
}

// releaseCommitted responds to the requests that wait for a committed entry that enough replicas hold.
func (r *Replica) releaseCommitted() {
	if list := r.waits[onCommit]; len(list) > 0 && list[0].index <= r.commit {
		r.release(onCommit, r.heldByEnough())
	}
}

// heldByEnough is the last committed entry that min.insync.replicas replicas hold, or all replicas if there are fewer. Consumers
// do not wait for it: losing a committed entry takes the loss of a majority.
func (r *Replica) heldByEnough() uint64 {
	voters := len(r.conf.Voters)
	wanted := min(r.cfg.Settings.MinInsync, voters)
	switch {
	case wanted <= voters/2+1:
		return r.commit
	case !r.leading:
		return 0
	}
	match := make([]uint64, 0, voters)
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if slices.Contains(r.conf.Voters, id) {
			match = append(match, p.Match)
		}
	})
	slices.Sort(match)
	return min(r.commit, match[len(match)-wanted])
}

package partition

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/millstream-io/millstream/proto/record"
)

// follow is which replicas are in sync: they answer, and hold what was committed an election timeout ago.
type follow struct {
	inSync []record.ReplicaID // as the last view told
	marks  [2]uint64          // the commit index when the last two periods began
	left   int                // ticks of this period
	silent map[uint64]int     // ticks since raft called them active: it forgets all answers at each election timeout
}

// countInSync tells readers which replicas keep up. It runs at each tick of a leader.
func (r *Replica) countInSync() {
	f := &r.follow
	if !r.ready {
		*f = follow{}
		return
	}
	if f.left--; f.left < 0 {
		f.marks, f.left = [2]uint64{f.marks[1], r.commit}, r.cfg.ElectionTicks
	}
	if f.silent == nil {
		f.silent = map[uint64]int{}
	}
	now := make([]record.ReplicaID, 0, len(r.conf.Voters))
	r.node.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if !slices.Contains(r.conf.Voters, id) {
			return
		}
		if f.silent[id]++; p.RecentActive {
			f.silent[id] = 0
		}
		answers := p.RecentActive || f.silent[id] < r.cfg.ElectionTicks/2 && slices.Contains(f.inSync, record.ReplicaID(id))
		if id == uint64(r.cfg.ID) || answers && p.Match > 0 && p.Match >= f.marks[0] {
			now = append(now, record.ReplicaID(id))
		}
	})
	if !slices.Equal(now, f.inSync) {
		f.inSync, r.viewStale = now, true
	}
}

// releaseCommitted answers whoever waits for a committed entry that enough replicas hold.
func (r *Replica) releaseCommitted() {
	if list := r.waits[onCommit]; len(list) > 0 && list[0].index <= r.commit {
		r.release(onCommit, r.heldByEnough())
	}
}

// heldByEnough is the last committed entry that as many replicas hold as the topic asks for, or all of them where
// there are fewer. Readers do not wait for that: what is committed is not lost by less than a majority.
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

package partition

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/proto/record"
)

// Followers is the question of a Query for the other voters as the leader sees them; answered by a []Follower. The peers do not
// confirm the leader first, so the question does not wake a quiescent group.
type Followers struct{}

// Follower is the state of a voter that does not lead.
type Follower struct {
	Replica record.ReplicaID
	InSync  bool
	Lag     uint64        // committed entries that it has not confirmed
	Silent  time.Duration // since the leader heard from it, at most; 0 if it never has
}

func (r *Replica) describeFollowers() (all []Follower) {
	for _, id := range r.conf.Voters {
		if id == uint64(r.cfg.ID) {
			continue
		}
		p := r.peer(id)
		f := Follower{Replica: record.ReplicaID(id), Lag: r.commit - min(r.progress(id).Match, r.commit)}
		f.InSync = r.answers(id) && (f.Lag == 0 || slices.Contains(r.follow.inSync, f.Replica))
		if !p.seenAt.IsZero() {
			f.Silent = max(r.now.Sub(p.seenAt), 1)
		}
		if p.present() { // in a quiescent group, the heartbeats of its node speak for it
			f.Silent = min(f.Silent, liveness.Interval)
		}
		all = append(all, f)
	}
	return all
}

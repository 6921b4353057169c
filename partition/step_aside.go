package partition

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/proto/record"
)

// successor is the suitable voter that was heard of lately and has most of the log, or 0.
func (r *Replica) successor(suits func(record.ReplicaID) bool) record.ReplicaID {
	best, match, progress := uint64(0), uint64(0), r.node.Status().Progress
	for _, id := range r.eligibleSuccessors() { // in order, so that equals are not a matter of luck
		if p := progress[id]; id != uint64(r.cfg.ID) && r.answers(id) && p.Match > match && suits(record.ReplicaID(id)) {
			best, match = id, p.Match
		}
	}
	return record.ReplicaID(best)
}

// eligibleSuccessors returns the voters that may take over the leadership. Outgoing voters come last, and only for a damaged
// leader: it may be unable to read what the incoming voters lack. An outgoing voter sends them that, and then transfers in turn.
func (r *Replica) eligibleSuccessors() []uint64 {
	if r.damage == nil {
		return r.conf.Voters
	}
	return slices.Concat(r.conf.Voters, r.conf.VotersOutgoing)
}

// fit reports whether a replica would take the leadership. Raft takes no proposals while it waits for one that does not.
func (r *Replica) fit(id record.ReplicaID) bool { return r.cfg.Unfit == nil || !r.cfg.Unfit(id) }

func anybody(record.ReplicaID) bool { return true }

// onDamaged hears from who reads the store.
func (r *Replica) onDamaged(in Damaged) {
	if r.node == nil {
		return // the replay will meet it, or need not
	}
	r.spoil(in.Err)
}

// spoil notes that an entry of this replica can't be read. It goes on to take part, because what others need
// of it is in memory or elsewhere, but it does not lead any more where somebody else can: a leader would have
// to send that entry one day. It is repaired, or made again from the others.
func (r *Replica) spoil(err error) {
	if r.damage == nil {
		r.damage, r.viewStale = err, true
		r.cfg.Logger.Error("the log of a replica is damaged", "partition", r.cfg.Name, "replica", uint64(r.cfg.ID),
			"leads", !r.aside(), "err", err)
		r.stepAside()
	}
}

// aside reports whether this replica leaves leading to others.
func (r *Replica) aside() bool {
	return r.damage != nil && slices.ContainsFunc(r.conf.Voters, r.isOther)
}

func (r *Replica) isOther(id uint64) bool { return id != uint64(r.cfg.ID) }

// stallAt is when the oldest write that the disk owes is late; zero for never.
func (r *Replica) stallAt() time.Time {
	for i := range r.writes {
		if w := &r.writes[i]; w.Write.Sync && !w.done && r.cfg.Stall > 0 {
			return w.at.Add(r.cfg.Stall)
		}
	}
	return time.Time{}
}

// stalled reports whether the disk has owed a write for too long. One that only has a long queue has not.
func (r *Replica) stalled() bool {
	at := r.stallAt()
	return !at.IsZero() && !r.now.Before(at) && (r.cfg.DiskStalled == nil || r.cfg.DiskStalled() >= r.cfg.Stall/2)
}

// reluctant reports whether this replica should not begin to lead.
func (r *Replica) reluctant() bool {
	return r.aside() || len(r.conf.Voters) > 1 && (r.stalled() || !r.fit(r.cfg.ID))
}

// abstains reports whether this replica keeps from asking for votes: it stays a candidate that nobody hears of until another
// leads. Where none does, a bad leader is better than none.
func (r *Replica) abstains() bool {
	return r.witness || r.reluctant() && (r.cfg.LastResort == 0 || r.now.Sub(r.ledAt) < r.cfg.LastResort)
}

// stepAside hands on the leadership of a damaged replica, or of one whose disk is full or hangs; again at each tick, because it may
// fail.
func (r *Replica) stepAside() {
	if !r.leading || !slices.ContainsFunc(r.conf.Voters, r.isOther) || r.transfers() {
		return
	}
	switch {
	case r.aside():
		r.onTransferLeader(TransferLeader{Reason: "the replica is damaged"})
	case r.full != nil:
		r.onTransferLeader(TransferLeader{Reason: "the disk is full"})
	case r.stalled():
		// Only to one that has more on its disk: else all disks may be slow.
		progress := r.node.Status().Progress
		if to := r.successor(r.fit); to != 0 && progress[uint64(to)].Match > progress[uint64(r.cfg.ID)].Match {
			r.onTransferLeader(TransferLeader{To: to, Reason: "the disk is stalled"})
		}
	}
}

// solicits reports whether a message asks others to make this replica the leader.
func solicits(m raftpb.Message) bool {
	return m.Type == raftpb.MsgVote || m.Type == raftpb.MsgPreVote
}

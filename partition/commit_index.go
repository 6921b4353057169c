package partition

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Raft tells each new commit index with an append of its own, which is answered. That is half of all messages where batches are small.
// A follower that nobody reads at learns it with the next append instead, or with a heartbeat when the writes pause.

// readerLasts is how long after its last wait a reader is expected back.
const readerLasts = 5 * time.Second

// isRead reports whether this follower wants each commit index at once.
func (r *Replica) isRead() bool {
	return r.cfg.Machine != nil || len(r.watches) > 0 || r.now.Before(r.rely.readUntil)
}

// expectReader notes a reader that may wait at this follower. The first one asks for the commit index that was left out.
func (r *Replica) expectReader() {
	first := !r.isRead()
	r.rely.readUntil = r.now.Add(readerLasts)
	if first && !r.leading && r.lead != raft.None && r.commit < r.log.End().Index {
		r.say(raftpb.MsgHeartbeatResp, r.lead, 0, nil)
	}
}

// onlyCommits reports whether an append is needless. One that follows a heartbeat never is: it finds out what was lost.
func (r *Replica) onlyCommits(m *raftpb.Message, to *peer) bool {
	if !r.acknowledged || len(m.Entries) > 0 || to.reads || !to.present() || r.changesMembers() {
		return false
	}
	return r.progress(to.id).State == tracker.StateReplicate
}

// tellCommit makes up for an append that was left out before the follower said that it is read.
func (r *Replica) tellCommit(id uint64) {
	if p := r.peer(id); r.leading && p.reads && p.told < r.commit {
		for i := range r.eff.Send {
			if m := &r.eff.Send[i]; m.To == id && m.Type == raftpb.MsgApp {
				return
			}
		}
		if commit := min(r.progress(id).Match, r.commit); commit > p.told {
			r.say(raftpb.MsgHeartbeat, id, commit, nil)
		}
	}
}

func (r *Replica) progress(id uint64) (of tracker.Progress) {
	r.node.WithProgress(func(is uint64, _ raft.ProgressType, p tracker.Progress) {
		if is == id {
			of = p
		}
	})
	return of
}

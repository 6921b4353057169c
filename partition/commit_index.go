package partition

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Raft announces each new commit index with a separate append, which gets a response. With small batches that is half of all
// messages. A follower without consumers learns the commit index from the next append instead, or from a heartbeat when writes
// pause.

// readerLinger is how long after its last wait a consumer is expected to fetch from this follower again.
const readerLinger = 5 * time.Second

// isRead reports whether this follower has consumers, and so needs each commit index at once.
func (r *Replica) isRead() bool {
	return r.cfg.Machine != nil || len(r.watches) > 0 || r.now.Before(r.rely.readUntil)
}

// expectReader records that a consumer may wait at this follower. For the first one it requests the omitted commit index.
func (r *Replica) expectReader() {
	first := !r.isRead()
	r.rely.readUntil = r.now.Add(readerLinger)
	if first && !r.leading && r.lead != raft.None && r.commit < r.log.End().Index {
		r.say(raftpb.MsgHeartbeatResp, r.lead, 0, nil)
	}
}

// onlyCommits reports whether an append can be omitted. An append after a heartbeat never can: it detects lost entries.
func (r *Replica) onlyCommits(m *raftpb.Message, to *peer) bool {
	if !r.acknowledged || len(m.Entries) > 0 || to.reads || !to.present() || r.changesMembers() {
		return false
	}
	return r.progress(to.id).State == tracker.StateReplicate
}

// tellCommit sends the commit index that was omitted before the follower reported its consumers.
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

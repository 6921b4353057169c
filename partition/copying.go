package partition

import "go.etcd.io/raft/v3/raftpb"

// A new replica copies the log from its leader, and perhaps the rest from the next leader. Each leader drops expired tombstones,
// and the records that they deleted, at its own time. So a leader sends nothing of that part of the log until it has dropped
// both. Otherwise the new replica could get a record from one leader, and never get its tombstone from the other. Older replicas
// hold all of that part; otherwise no tombstone in it could expire.
//
// Where commit markers may be dropped, it is enough that a pass has made the batches non-transactional: those need no marker.

// withheld reports whether a message must not be sent yet, and schedules the compaction that will allow it. Raft treats it as
// lost.
func (r *Replica) withheld(m raftpb.Message) bool {
	c := &r.clean
	switch t := c.marks.Horizon(); {
	case t == 0:
		return false
	case m.Type == raftpb.MsgApp && len(m.Entries) > 0 && m.Entries[0].Index <= t:
	case m.Type == raftpb.MsgSnap && m.Snapshot.Metadata.Index < t:
	default:
		return false
	}
	if c.cleaned >= c.marks.Horizon() && (c.waiting == 0 || c.waiting > c.marks.Tombstones) {
		return false
	}
	if !c.waited {
		c.waited = true
		r.lookLater()
	}
	return true
}

// compacts reports whether compaction passes run on the log. One may still be due after the topic has stopped being compacted.
func (r *Replica) compacts() bool { return r.cfg.Settings.Compact || r.clean.waited }

// reread prevents sending entries in their form before compaction, whether from memory or from a read that began earlier.
func (r *Replica) reread() {
	r.log.Reread(r.clean.marks.Horizon())
	r.stale = r.fetching
}

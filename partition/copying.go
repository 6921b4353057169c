package partition

import "go.etcd.io/raft/v3/raftpb"

// A new replica gets the log of its leader, and perhaps the rest from the next one. Each of them has given up, at a time
// of its own, tombstones that the group no longer keeps, and what these hid. So a leader gives nothing of that part of
// the log before it has none of either: else the new replica could have a record from one, and never hear from the other
// that it was deleted. Older replicas hold all of that part, or no tombstone in it could go.
//
// Where commit markers may go, it is enough that a pass has made the batches plain: no marker is missed behind those.

// withheld reports whether a message must not be sent yet, and sees to it that it can be soon. Raft takes it for lost.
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

// compacts reports whether passes go over the log. Where the topic is not compacted any more, one may still be owed.
func (r *Replica) compacts() bool { return r.cfg.Settings.Compact || r.clean.waited }

// reread keeps what compaction has changed on the disk from being sent as it was: from memory, or by a read that began
// before.
func (r *Replica) reread() {
	r.log.Reread(r.clean.marks.Horizon())
	r.stale = r.fetching
}

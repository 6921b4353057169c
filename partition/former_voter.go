package partition

// A replica that knows it no longer votes cannot campaign, but a voter that has restarted may still need its vote. Say replicas 1 and 2
// leave, and 3 stays:
//
//	entry 97 ends the joint configuration, and commits; 1 and 2 have also stored entry 98, which 3 has sent but not yet stored
//	3 crashes, and restarts with entry 97 uncommitted, so it needs a majority of 1, 2 and 3
//
// By raft's rule, 1 and 2 would reject it for ever, since their logs are longer. But entries after 97 commit only with a majority of
// the new voters, which the candidate needs too. So a former voter asks of a candidate only the entries that it has applied.

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/state"
)

// waiveTail makes a request for a vote look as up to date as this log, if it lacks only entries that no quorum needs this replica for.
func (r *Replica) waiveTail(m *raftpb.Message) {
	if !solicits(*m) || !r.tailIsNonVoting() {
		return
	}
	// The candidate has the applied entry if its log ends in a term that this log has from there on (the log matching property).
	end := r.log.End()
	for i := r.applied; i <= min(m.Index, end.Index); i++ {
		if term, err := r.log.Term(i); err == nil && term == m.LogTerm {
			m.LogTerm, m.Index = end.Term, end.Index
			return
		}
	}
}

// tailIsNonVoting reports whether this replica is no voter from its applied entry to the end of its log.
func (r *Replica) tailIsNonVoting() bool {
	self := uint64(r.cfg.ID)
	knowsMembers := len(r.conf.Voters) > 0 && !r.witness // a witness may have missed a change
	if !knowsMembers || slices.Contains(r.conf.Voters, self) || slices.Contains(r.conf.VotersOutgoing, self) {
		return false
	}
	for i := r.applied + 1; i <= r.log.End().Index; i++ {
		if e, ok := r.log.At(i); !ok || e.Type == state.EntryConf { // it may promote this replica
			return false
		}
	}
	return true
}

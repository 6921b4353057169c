package partition

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition/raftlog"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// recover makes this replica the only voter, once. Its whole log counts as committed, because the stored commit index lags behind
// what was acknowledged. The changed tail is stored with the election that follows the replay.
func (r *Replica) recover() (err error) {
	t := &r.tail
	if r.cfg.RecoveredIn > t.Term {
		if t.Conf, err = (&raftpb.ConfState{Voters: []uint64{uint64(r.cfg.ID)}}).Marshal(); err != nil {
			return fmt.Errorf("encode membership: %w", err)
		}
		t.Term, t.Vote, t.Commit, t.ConfIndex = r.cfg.RecoveredIn, 0, t.Last, t.Last
	}
	if r.cfg.SkipTerms > 0 {
		t.Term, t.Vote = max(t.Term+r.cfg.SkipTerms, r.cfg.FirstTerm), 0
	}
	return nil
}

// Founding returns the tail and the rows of a log that starts after an index, with the state of its machine at that index.
func Founding(index, term uint64, voters, learners []record.ReplicaID, machine []byte) (state.Tail, []state.Row) {
	conf, err := (&raftpb.ConfState{Voters: sortedIDs(voters), Learners: sortedIDs(learners)}).Marshal()
	must(err == nil, "encode membership: %v", err)
	tail := state.Tail{First: index + 1, Last: index, LastTerm: term, Term: term, Commit: index, Conf: conf, ConfIndex: index}
	return tail, []state.Row{
		{Kind: RowTerms, Value: raftlog.EncodeTerms([]raftlog.TermStart{{Term: term, Index: index}})},
		{Kind: RowMachine, Value: snapshotRow(index, machine)},
	}
}

// VotersOf returns the voters of a stored log. Error: fault.CorruptRecord.
func VotersOf(tail state.Tail) (voters []record.ReplicaID, err error) {
	var conf raftpb.ConfState
	if err := conf.Unmarshal(tail.Conf); err != nil {
		return nil, fault.New(fault.CorruptRecord, "membership in the tail row: %w", err)
	}
	for _, id := range conf.Voters {
		voters = append(voters, record.ReplicaID(id))
	}
	return voters, nil
}

package partition

import (
	"errors"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// A replica that cannot replay its log has neither producer state nor a machine. It still knows the index and the term of each
// entry that it has acknowledged, which is all that raft needs of a follower. So it continues as a witness: it votes and stores
// appended entries, but never leads, serves or applies. Otherwise one corrupt byte on each of two replicas would cost the third
// its majority, although the third is intact and the only one that could rebuild them.

// replayPast continues the replay after an entry that it could not process, and reports whether that is possible.
func (r *Replica) replayPast(err error) bool {
	severalVoters := len(r.conf.Voters) > 1 || len(r.conf.VotersOutgoing) > 1
	if !r.cfg.Witness || !errors.Is(err, fault.CorruptRecord) || !severalVoters {
		return false
	}
	if !r.witness {
		r.witness, r.damage = true, err
		r.cfg.Logger.Error("the log of a replica is damaged: it only votes until it is repaired or renewed", "partition", r.cfg.Name,
			"replica", uint64(r.cfg.ID), "err", err)
	}
	switch {
	case r.replay < r.tail.Commit: // raft needs the entries from there on
		r.log.Skip()
		r.replay = r.tail.Commit
	case r.replay <= r.tail.Last:
		r.log.Restore(r.placeholder(r.replay))
		r.replay++
	}
	return true
}

// placeholder stands in memory for an entry that cannot be read. It is never stored or sent.
func (r *Replica) placeholder(index uint64) state.Entry {
	term, err := r.log.Term(index)
	must(err == nil, "term of entry %d: %v", index, err)
	e := state.Entry{
		Index: index, Term: term, Type: state.EntryControl, Base: r.tail.LogStart, Last: r.tail.LogStart - 1, MaxTimestampMs: -1,
		Frame: make([]byte, state.FrameRoom),
	}
	if before := r.log.Tail(index - 1); len(before) > 0 {
		prev := before[len(before)-1]
		e.Base, e.Last, e.AppendTimeMs, e.MaxTimestampMs = prev.Next(), prev.Last, prev.AppendTimeMs, prev.MaxTimestampMs
	}
	e.Seal()
	return e
}

package raftlog

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/state"
)

// ToRaft converts an entry to raft's type. An entry without payload is raft's own empty entry: raft carries no bytes for it, and
// every replica builds the same frame. For a membership change raft carries only the payload, because raft decodes it, so every
// replica builds that frame too.
func ToRaft(e state.Entry) raftpb.Entry {
	r := raftpb.Entry{Type: raftpb.EntryNormal, Index: e.Index, Term: e.Term}
	switch {
	case e.Type == state.EntryConf:
		r.Type = raftpb.EntryConfChangeV2
		if len(e.Payload()) > 0 {
			r.Data = e.Payload()
		}
	case len(e.Payload()) > 0:
		r.Data = e.Frame
	}
	return r
}

// FromRaft opens an entry that raft wants stored after prev. Its frame is verified; those of raft's own empty entry, of a
// membership change and of the entries of a run follow from prev. The type of an entry is the one that raft gave it, even if
// there is no payload. Errors: fault.CorruptRecord.
func FromRaft(r raftpb.Entry, prev state.Entry) (state.Entry, error) {
	t, payload := state.EntryControl, []byte(nil)
	if r.Type != raftpb.EntryNormal {
		t, payload = state.EntryConf, r.Data
	} else if len(r.Data) > 0 {
		e, err := state.OpenFrame(r.Data)
		if err == nil && e.Type == state.EntryCompacted {
			e = Follow(e, prev)
		}
		return e, err
	}
	e := state.Entry{
		Index: r.Index, Term: r.Term, Type: t, Base: prev.Next(), Last: prev.Last,
		AppendTimeMs: prev.AppendTimeMs, MaxTimestampMs: prev.MaxTimestampMs,
		Frame: append(make([]byte, state.FrameRoom, state.FrameRoom+len(payload)), payload...),
	}
	e.Seal()
	return e, nil
}

// Follows reports whether every replica builds the frame of an entry itself, from the previous entry.
func Follows(e state.Entry) bool { return e.Type == state.EntryConf || len(e.Frame) == state.FrameRoom }

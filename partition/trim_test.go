package partition

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition/compaction"
	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/raftlog"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: a follower that takes a snapshot between the commit of some entries and their way to its disk forgets nothing that they
// say: the replay begins after the snapshot. Method: a log start, a mark of compaction and an order to erase; a crash after the
// snapshot's write.
func TestSnapshotBetweenCommitAndApply(t *testing.T) {
	var b record.Builder
	if err := b.Append(&record.Record{Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	records, err := b.Build(state.FrameRoom, record.CodecNone)
	if err != nil {
		t.Fatal(err)
	}
	room := func() []byte { return make([]byte, state.FrameRoom) }
	log := []state.Entry{
		{Type: state.EntryRecords, Frame: records},
		{Type: state.EntryControl, Base: 1, Frame: erasure.Order{}.Append(room())},
		{Type: state.EntryTrim, Base: 1, Frame: trimTo(1).frame},
		{Type: state.EntryClean, Base: 1, Frame: compaction.Clean{Tombstones: 2}.Append(room())},
		{Type: state.EntryControl, Base: 1, Frame: room()},
	}
	var sent []raftpb.Entry
	for i := range log {
		log[i].Index, log[i].Term = uint64(i+2), 2
		log[i].Seal()
		sent = append(sent, raftlog.ToRaft(log[i]))
	}
	c, now := Config{ID: 2, Voters: []record.ReplicaID{1, 2, 3}, SnapshotEntries: 1}, time.Unix(1, 0)
	r, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	rows := map[uint8][]byte{}
	step := func(in Input) (token uint64) {
		for _, p := range r.Step(now, in).Persist {
			c.Tail, token = p.Write.Tail, p.Token
			for _, row := range p.Write.Carried {
				rows[row.Kind] = row.Value
			}
		}
		return token
	}
	from := func(index, term uint64, entries []raftpb.Entry) Input {
		return Received{raftpb.Message{
			Type: raftpb.MsgApp, From: 1, To: 2, Term: 2, Index: index, LogTerm: term, Entries: entries, Commit: index + uint64(len(entries)),
		}}
	}
	step(Persisted{Token: step(Tick{})})
	first := step(from(1, 1, sent[:1]))
	step(from(2, 2, sent[1:]))
	if step(Persisted{Token: first}); r.applied != 2 || r.snapped.producers != 6 {
		t.Fatalf("%d is applied, and the snapshot is of %d", r.applied, r.snapped.producers)
	}

	for kind, value := range rows {
		c.Rows = append(c.Rows, state.Row{Kind: kind, Value: value})
	}
	if r, err = New(c); err != nil {
		t.Fatal(err)
	}
	read := r.Step(now, Tick{}).Read
	v := r.Step(now, Loaded{Lo: read.Lo, Hi: read.Hi, Entries: log[read.Lo-2:]}).View
	if v.LogStart != 1 || v.Tombstones != 2 || v.Erasures != 1 {
		t.Errorf("the log starts at %d, tombstones may go through %d, and %d orders wait; want 1, 2 and 1", v.LogStart, v.Tombstones, v.Erasures)
	}
}

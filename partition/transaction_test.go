package partition_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// within is the Append of a producer's batch in its transaction.
func within(t testing.TB, id record.ProducerID, seq record.Sequence, size int) partition.Append {
	a, _ := appendOf(t, size)
	record.Batch(a.Frame[state.FrameRoom:]).StampTransactional(id, 0, seq)
	a.Transaction = partition.Transaction{ID: "a"}
	return a
}

// Goal: a replica that hears of a commit before its own disk has the entry shows nothing of an open or aborted transaction, and does
// not hold plain records back. Method: a follower whose writes never end.
func TestStableBeforeDurable(t *testing.T) {
	r, err := partition.New(partition.Config{ID: 1, Voters: []record.ReplicaID{2, 1, 3}})
	if err != nil {
		t.Fatal(err)
	}
	r.Step(time.UnixMilli(1), partition.Tick{})
	for i, c := range []struct {
		frame []byte
		want  string
	}{
		{frameOf(t, 1), "1 1 []"},
		{within(t, 7, 0, 1).Frame, "2 1 []"},
		{record.Marker{Producer: 7}.Frame(state.FrameRoom, 1), "3 3 [{7 1 2}]"},
	} {
		at := record.Offset(i)
		record.Batch(c.frame[state.FrameRoom:]).SetBaseOffset(at)
		e := state.Entry{Index: uint64(i) + 2, Term: 2, Type: state.EntryRecords, Base: at, Last: at, Frame: c.frame}
		e.Seal()
		v := r.Step(time.UnixMilli(1), partition.Received{Message: raftpb.Message{
			Type: raftpb.MsgApp, From: 2, To: 1, Term: 2, Index: e.Index - 1, LogTerm: min(e.Index-1, 2), Commit: e.Index,
			Entries: []raftpb.Entry{{Index: e.Index, Term: 2, Data: e.Frame}},
		}}).View
		if got := fmt.Sprint(v.HighWatermark, v.LastStable, v.AbortedIn(0, 3)); got != c.want {
			t.Errorf("entry %d: high watermark, last stable offset and aborted are %s, want %s", e.Index, got, c.want)
		}
	}
}

// Goal: what waits for coordinators is bounded, keeps no marker out, and gives its room back. Method: a coordinator that is silent.
func TestHoldLimit(t *testing.T) {
	r := lead(t, partition.Config{MaxIntakeBytes: 100 << 10})
	var refused error
	for seq := range record.Sequence(10) {
		for _, p := range r.Step(time.UnixMilli(1), within(t, 7, seq, 20<<10)).Replies {
			refused = p.Err
		}
	}
	if !errors.Is(refused, fault.ThrottlingQuotaExceeded) {
		t.Errorf("refused with %v", refused)
	}
	replies := persistAll(r, r.Step(time.UnixMilli(1), partition.Mark{Req: 2, Marker: record.Marker{Producer: 7}}))
	if last := replies[len(replies)-1]; len(replies) != 6 || last.Req != 2 || last.Err != nil {
		t.Errorf("after the marker: %+v", replies)
	}
	asked := 0
	for id := record.ProducerID(0); id < 20 && len(r.Step(time.UnixMilli(1), within(t, id, 0, 10<<10)).Enlist) == 1; id++ {
		asked++
	}
	if asked != 10 {
		t.Errorf("%d producers found room", asked)
	}
}

// Goal: what a damaged log knew of its transactions can be had from its rows. Method: a snapshot at every entry; then no row, and a
// damaged one.
func TestProducersOf(t *testing.T) {
	r := lead(t, partition.Config{SnapshotEntries: 1})
	token := r.Step(time.UnixMilli(1), within(t, 7, 0, 1000)).Enlist[0].Token
	token = r.Step(time.UnixMilli(1), partition.Enlisted{Token: token}).Persist[0].Token
	w := r.Step(time.UnixMilli(1), partition.Persisted{Token: token}).Persist[0].Write
	if table, next := partition.ProducersOf(w.Tail, w.Carried); table.Stable(1) != 0 || next != w.Tail.Last+1 {
		t.Errorf("stable at %d, next is entry %d", table.Stable(1), next)
	}
	w.Carried[0].Value = w.Carried[0].Value[:20]
	for _, rows := range [][]state.Row{nil, w.Carried} {
		if table, next := partition.ProducersOf(w.Tail, rows); table.Len() != 0 || next != w.Tail.First {
			t.Errorf("%d rows: %d producers, next is entry %d", len(rows), table.Len(), next)
		}
	}
}

// Goal: a batch of a transaction is acknowledged only when no change of leaders can lose it, or the commit would tear. Method: acks 1
// at a leader whose own write has ended, before and after a follower has the entry.
func TestTransactionWaitsForAll(t *testing.T) {
	r, err := partition.New(partition.Config{ID: 1, Voters: []record.ReplicaID{1, 2, 3}})
	if err != nil {
		t.Fatal(err)
	}
	now := time.UnixMilli(1)
	from2 := func(kind raftpb.MessageType, index uint64) []partition.Reply {
		return persistAll(r, r.Step(now, partition.Received{Message: raftpb.Message{Type: kind, From: 2, To: 1, Term: 2, Index: index}}))
	}
	for range 100 { // until it campaigns
		persistAll(r, r.Step(now, partition.Tick{}))
		now = now.Add(100 * time.Millisecond)
	}
	from2(raftpb.MsgPreVoteResp, 0)
	from2(raftpb.MsgVoteResp, 0)
	from2(raftpb.MsgAppResp, 2)
	a := within(t, 7, 0, 1)
	a.Acks = 1
	e := r.Step(now, a)
	if len(e.Enlist) != 1 {
		t.Fatalf("no coordinator is asked: %+v", e.Replies)
	}
	if early := persistAll(r, r.Step(now, partition.Enlisted{Token: e.Enlist[0].Token})); len(early) > 0 {
		t.Fatalf("answered with one copy: %+v", early)
	}
	if replies := from2(raftpb.MsgAppResp, 3); len(replies) != 1 || replies[0].Err != nil {
		t.Errorf("with two copies: %+v", replies)
	}
}

// Goal: the number of producers that wait for coordinators is bounded, and a response makes room. Method: small batches of ever
// new ones.
func TestHoldCount(t *testing.T) {
	r, now := lead(t, partition.Config{}), time.UnixMilli(1)
	var token uint64
	for id := range record.ProducerID(10_000) {
		token = r.Step(now, within(t, id, 0, 1)).Enlist[0].Token
	}
	if e := r.Step(now, within(t, 10_000, 0, 1)); len(e.Replies) != 1 || !errors.Is(e.Replies[0].Err, fault.ThrottlingQuotaExceeded) {
		t.Errorf("one too many: %+v", e.Replies)
	}
	r.Step(now, partition.Enlisted{Token: token})
	if e := r.Step(now, within(t, 10_000, 0, 1)); len(e.Enlist) != 1 {
		t.Errorf("after an answer: %+v", e.Replies)
	}
}

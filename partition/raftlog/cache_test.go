package raftlog

import (
	"errors"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"

	"github.com/millstream-io/millstream/state"
)

// Goal: DropCache frees applied records only, and neither readers nor followers get an entry without them. Method: entries 2 to 4,
// of which 3 is applied.
func TestDropCache(t *testing.T) {
	const frame = state.FrameRoom + 100
	l := newLog(1<<20, 2, 2, 2)
	l.SetApplied(3)
	if got := l.CachePeak(); got != 2*(frame+entryOverhead) {
		t.Errorf("two applied entries count as %d bytes", got)
	}
	before := l.Tail(4)
	l.DropCache()
	if l.CachePeak() != 0 || l.Bytes() != frame+len(droppedFrame) || len(before[1].Frame) != frame {
		t.Errorf("peak %d, %d bytes, an earlier reader has %d", l.CachePeak(), l.Bytes(), len(before[1].Frame))
	}
	if tail := l.Tail(4); len(tail) != 1 || tail[0].Index != 4 || len(l.Tail(3)) != 0 {
		t.Errorf("readers get %+v", tail)
	}
	if e, ok := l.At(3); !ok || e.Next() != 4 || Follows(e) {
		t.Errorf("the applied entry is %+v", e)
	}
	_, err := l.Entries(3, 5, 1<<20)
	if lo, hi, _ := l.Wanted(); !errors.Is(err, raft.ErrCompacted) || lo != 3 || hi != 4 {
		t.Errorf("a follower gets %v, and [%d, %d) is read", err, lo, hi)
	}
}

// Goal: the budget bounds the memory of small entries. Method: a hundred whose frames alone would fit.
func TestBudgetCountsOverhead(t *testing.T) {
	const entries = 100
	budget := entries * (state.FrameRoom + 100)
	l := newLog(budget, slices.Repeat([]uint64{2}, entries)...)
	l.SetApplied(entries + 1)
	if held := l.Bytes() + len(l.entries)*entryOverhead; held > budget || held < budget/2 {
		t.Errorf("%d entries take %d bytes of %d", len(l.entries), held, budget)
	}
}

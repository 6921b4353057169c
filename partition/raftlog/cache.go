package raftlog

import (
	"slices"

	"github.com/millstream-io/millstream/state"
)

// entryOverhead is about what an entry takes in memory beside its frame, in bytes.
const entryOverhead = 160

// droppedFrame replaces the frame of an entry whose records are only in the store. It has a payload, because Follows must stay false.
var droppedFrame = make([]byte, state.FrameRoom+1)

// CachePeak is the most bytes that applied entries have taken in memory since the last DropCache.
func (l *Log) CachePeak() int { return l.peak }

func (l *Log) notePeak() {
	bytes := l.bytes + l.dead + len(l.entries)*entryOverhead
	for i := len(l.entries) - 1; bytes > l.peak && i >= 0 && l.entries[i].Index > l.applied; i-- {
		bytes -= len(l.entries[i].Frame) + entryOverhead
	}
	l.peak = max(l.peak, bytes)
}

// SetBudget replaces the budget that New was given. It frees nothing by itself.
func (l *Log) SetBudget(bytes int) { l.budget = bytes }

// TrimCache frees what exceeds the budget.
func (l *Log) TrimCache() {
	if l.trim(); l.dead > 0 {
		l.entries, l.raftEnt, l.dead = slices.Clone(l.entries), slices.Clone(l.raftEnt), 0
	}
}

// DropCache frees the applied entries, which readers and followers then get from the store. The header of the newest stays for At
// and End, because the next entry continues its offsets and times.
func (l *Log) DropCache() {
	l.peak = 0
	if len(l.entries) == 0 || l.entries[0].Index > l.applied {
		return
	}
	first := min(int(l.applied-l.entries[0].Index), len(l.entries)-1) // a replay may not have reached the applied entry
	for first > 0 && Follows(l.entries[first]) {                      // a log cannot be cut at such an entry
		first--
	}
	l.release(first)
	l.entries, l.raftEnt, l.dead = slices.Clone(l.entries), slices.Clone(l.raftEnt), 0
	if e := &l.entries[0]; e.Type == state.EntryRecords && len(e.Frame) > len(droppedFrame) {
		l.bytes -= len(e.Frame) - len(droppedFrame)
		e.Frame, l.raftEnt[0].Data, l.headerOnly = droppedFrame, nil, e.Index
	}
}

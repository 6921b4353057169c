package repair

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// notePrefix precedes the Losses in a file entry-INDEX.txt.
const notePrefix = "given up: "

// lose records a gap that no peer can fill, and gives it up if the pass may. What then stands in its place is what compaction
// leaves of records, so readers, followers and earlier releases need to know nothing new.
func (p *pass) lose(g gap) error {
	known := len(p.Lost)
	var standIns []state.Entry
	for i := g.first; i <= g.last; i++ {
		frame, err := p.Store.Stored(p.ID, i)
		if err == nil && p.GiveUpTo != "" && !p.DryRun {
			err = saveDamaged(p.GiveUpTo, i, frame)
		}
		if err != nil {
			return err
		}
		e, lost := standIn(frame, p.prev, i, p.stored.TermAt(i), g)
		if n := len(standIns) - 1; n >= 0 && e.Type == state.EntryCompacted && standIns[n].Type == e.Type && standIns[n].Term == e.Term {
			standIns[n] = state.Compacted(standIns[n], e)
		} else {
			standIns = append(standIns, e)
		}
		p.prev, p.guessed, p.Lost, p.FirstLost = e, true, append(p.Lost, lost...), cmp.Or(p.FirstLost, i)
	}
	if p.GiveUpTo == "" || len(standIns) == 0 {
		return nil
	}
	if !p.DryRun {
		if err := save(p.GiveUpTo, fmt.Sprintf("entry-%d.txt", g.first), []byte(notePrefix+p.Lost[known:].String()+"\n")); err != nil {
			return err
		}
	}
	for _, e := range standIns {
		if err := p.write(e); err != nil {
			return err
		}
	}
	return nil
}

// standIn returns what replaces the damaged frame at an index of a gap. The last entry of the gap takes the offsets that are left.
func standIn(frame []byte, prev state.Entry, index, term uint64, g gap) (state.Entry, Losses) {
	prev.AppendTimeMs = max(prev.AppendTimeMs, g.timeMs) // rather too young, since retention goes by it
	e, lost, ok := intactBatches(frame, prev, index, term)
	if ok && (!g.exact || e.Next() <= g.end) && (index < g.last || e.Next() >= g.end) {
		return e, lost
	}
	e = emptyRun(prev, index, index, term, prev.Next())
	if index < g.last {
		return e, nil
	}
	if g.end > e.Base {
		e.Type, e.Last, e.Frame = state.EntryRecords, g.end-1, appendEmpty(make([]byte, state.FrameRoom), g.end-1, term)
		e.Seal()
	}
	return e, Losses{{Index: index, From: e.Base, To: e.Next(), Open: !g.exact}}
}

// intactBatches returns a damaged entry with only the batches that pass their own checksum. That does not cover their offsets, so it
// fails unless the offsets of all batches are consecutive, and agree with the entry's header.
func intactBatches(frame []byte, prev state.Entry, index, term uint64) (e state.Entry, lost Losses, ok bool) {
	e, err := state.ReopenFrame(frame)
	if err != nil || e.Type != state.EntryRecords || e.Index != index || e.Term != term || e.Base < prev.Next() && prev.Frame != nil {
		return e, nil, false
	}
	if e.Base > prev.Next() {
		lost = Losses{{Index: index, From: prev.Next(), To: e.Base}}
	}
	kept, next := make([]byte, state.FrameRoom, len(frame)), e.Base
	e.AppendTimeMs, e.MaxTimestampMs = cmp.Or(prev.AppendTimeMs, e.AppendTimeMs), prev.MaxTimestampMs
	for rest := e.Payload(); len(rest) > 0; {
		var b record.Batch
		if b, rest, err = record.Next(rest); err != nil || b.BaseOffset() != next || b.LastOffset() < next {
			return e, nil, false
		}
		if next = b.LastOffset() + 1; b.Check() != nil {
			kept, lost = appendEmpty(kept, next-1, term), append(lost, Loss{Index: index, From: b.BaseOffset(), To: next})
			continue
		}
		kept, e.MaxTimestampMs = append(kept, b...), max(e.MaxTimestampMs, b.MaxTimestampMs())
		record.Batch(kept[len(kept)-len(b):]).SetLeaderEpoch(record.Epoch(term))
	}
	if len(lost) == 0 {
		lost = Losses{{Index: index, From: e.Base, To: e.Base}} // only its header
	}
	e.Frame = kept
	e.Seal()
	return e, lost, next == e.Next() && next > e.Base
}

// emptyRun returns the run [first, last] after prev, whose offsets end before end.
func emptyRun(prev state.Entry, first, last, term uint64, end record.Offset) state.Entry {
	return state.Compacted(state.Entry{Index: first, Term: term, Base: prev.Next()}, state.Entry{
		Index: last, Last: max(prev.Last, end-1), AppendTimeMs: prev.AppendTimeMs, MaxTimestampMs: prev.MaxTimestampMs,
	})
}

// appendEmpty appends a batch without records at an offset. It takes consumers past a gap at the end of the log.
func appendEmpty(dst []byte, at record.Offset, term uint64) []byte {
	const atMagic, atTimestamps = 16, 27
	b := record.Batch(bytes.Repeat([]byte{0xff}, record.HeaderSize)) // no timestamps, producer or sequence
	clear(b[:atTimestamps])
	b[atMagic] = 2
	b.SetBaseOffset(at)
	b.SetLeaderEpoch(record.Epoch(term))
	return b.AppendEmptied(dst)
}

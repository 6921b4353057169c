package repair

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// To give up a damaged entry is to replace it with a stand-in of the same index and term, so that the log stays valid
// for raft and no later offset changes. The stand-in keeps what can be trusted:
//
//  1. If the entry's batches can still be told apart, those that pass their own checksum stay. Each other one becomes
//     an empty batch.
//  2. Otherwise the entry has no records, and the last entry of the gap takes all the offsets up to the gap's end.
//
// For example, an entry has batches with the offsets 10-19, 20-29 and 30-39, and the next entry begins at 40:
//
//	a byte of the second batch is wrong   10-19, an empty batch at 29, 30-39   offsets 20 to 29 are lost
//	the entry cannot be parsed            an empty batch at 39                 offsets 10 to 39 are lost
//
// Special cases:
//   - The damaged bytes and a note of the loss are saved before the log changes, so that an operator can still examine
//     them.
//   - Without GiveUpTo the log does not change. The stand-ins are built all the same, since they tell which offsets are
//     lost.
//   - If no intact entry with records follows the gap, its end is only a lower bound, and the loss of case 2 is Open.
//   - An entry of which only the header is damaged loses no offsets, and is reported with an empty range.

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
		if n := len(standIns) - 1; n >= 0 && continuesRun(standIns[n], e) {
			standIns[n] = state.Compacted(standIns[n], e)
		} else {
			standIns = append(standIns, e)
		}
		p.prev = e
		p.guessed = true
		p.Lost = append(p.Lost, lost...)
		p.FirstLost = cmp.Or(p.FirstLost, i)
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

// continuesRun reports whether two successive stand-ins can be one run of compacted entries, which has one term.
func continuesRun(prev, e state.Entry) bool {
	return prev.Type == state.EntryCompacted && e.Type == state.EntryCompacted && prev.Term == e.Term
}

// standIn returns what replaces the damaged frame at an index of a gap. The last entry of the gap takes the offsets that are left.
func standIn(frame []byte, prev state.Entry, index, term uint64, g gap) (state.Entry, Losses) {
	prev.AppendTimeMs = max(prev.AppendTimeMs, g.timeMs) // rather too young, since retention goes by it
	e, lost, ok := intactBatches(frame, prev, index, term)
	// The offsets of a damaged entry are trusted only if they agree with the entries after it.
	overrunsGap := g.exact && e.Next() > g.end
	endsShort := index >= g.last && e.Next() < g.end
	if ok && !overrunsGap && !endsShort {
		return e, lost
	}
	e = emptyRun(prev, index, index, term, prev.Next())
	if index < g.last {
		return e, nil
	}
	if g.end > e.Base {
		e.Type = state.EntryRecords
		e.Last = g.end - 1
		e.Frame = appendEmpty(make([]byte, state.FrameRoom), e.Last, term)
		e.Seal()
	}
	return e, Losses{{Index: index, From: e.Base, To: e.Next(), Open: !g.exact}}
}

// intactBatches returns a damaged entry with only the batches that pass their own checksum. That does not cover their offsets, so it
// fails unless the offsets of all batches are consecutive, and agree with the entry's header.
func intactBatches(frame []byte, prev state.Entry, index, term uint64) (e state.Entry, lost Losses, ok bool) {
	e, err := state.ReopenFrame(frame)
	isExpected := e.Type == state.EntryRecords && e.Index == index && e.Term == term
	overlapsPrev := prev.Frame != nil && e.Base < prev.Next() // the first entry of a log may begin before the log start
	if err != nil || !isExpected || overlapsPrev {
		return e, nil, false
	}
	if e.Base > prev.Next() { // the offsets of earlier entries of the gap, which have kept nothing
		lost = Losses{{Index: index, From: prev.Next(), To: e.Base}}
	}
	kept := make([]byte, state.FrameRoom, len(frame))
	next := e.Base
	e.AppendTimeMs = cmp.Or(prev.AppendTimeMs, e.AppendTimeMs) // the header's times may be what is damaged
	e.MaxTimestampMs = prev.MaxTimestampMs
	for rest := e.Payload(); len(rest) > 0; {
		var b record.Batch
		b, rest, err = record.Next(rest)
		isConsecutive := err == nil && b.BaseOffset() == next && b.LastOffset() >= next
		if !isConsecutive {
			return e, nil, false
		}
		next = b.LastOffset() + 1
		if b.Check() != nil {
			kept = appendEmpty(kept, next-1, term)
			lost = append(lost, Loss{Index: index, From: b.BaseOffset(), To: next})
			continue
		}
		kept = append(kept, b...)
		e.MaxTimestampMs = max(e.MaxTimestampMs, b.MaxTimestampMs())
		record.Batch(kept[len(kept)-len(b):]).SetLeaderEpoch(record.Epoch(term)) // the batch's checksum does not cover it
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

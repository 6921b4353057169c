package compaction

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// AbortedIn returns the aborted transactions that may have a record in [from, to). Its result must stay the same during a pass,
// on any goroutine.
type AbortedIn func(from, to record.Offset) []record.Aborted

// Decided supplies the state of transactions: all that have a record below offset stable have ended, and those that aborted does
// not list are committed. The pass ends before the entry that holds stable. Without this call, all transactions count as
// committed.
func (b *Builder) Decided(stable record.Offset, aborted AbortedIn) {
	b.stable, b.aborted = stable, aborted
}

// Release allows removing commit markers through an index, however long tombstones are kept. A caller that copies this log to
// another replica must not send a batch of that part before a pass has made it non-transactional.
func (b *Builder) Release(commits uint64) { b.commits = commits }

// Commits describes the commit markers that a pass has kept: the index of the last one, its append time in Unix ms, and the
// approximate bytes of all of them in the log. The zero value is none.
type Commits struct {
	Last         uint64
	AppendTimeMs int64
	Bytes        int64
}

// has reports whether a batch belongs to an aborted transaction.
func (in AbortedIn) has(b record.Batch) bool {
	if in == nil || !b.Transactional() {
		return false
	}
	at := b.BaseOffset()
	return slices.ContainsFunc(in(at, at+1), func(t record.Aborted) bool {
		return t.Producer == b.ProducerID() && t.First <= at && at < t.Last
	})
}

// appendSettled appends what remains of a transactional batch, as a non-transactional one. No record of an aborted batch remains.
func (p *Plan) appendSettled(dst []byte, e state.Entry, b record.Batch) []byte {
	if p.aborted.has(b) {
		p.entry.Dropped += int64(b.Count())
		p.settled = b.AppendEmptied(p.settled[:0])
	} else {
		p.settled = append(p.settled[:0], b...)
	}
	record.Batch(p.settled).Settle()
	dst, same := p.appendPlain(dst, e, p.settled)
	if same {
		dst = append(dst, p.settled...)
	}
	return dst
}

// appendMarker is appendBatch for a control batch, which is kept and removed like a tombstone. A commit marker may be removed
// sooner.
func (p *Plan) appendMarker(dst []byte, e state.Entry, b record.Batch) (out []byte, same bool) {
	m, err := b.Marker()
	switch commits := err == nil && m.Commit; {
	case p.index <= p.tombstones:
		p.entry.Unmarked = Place{p.index, b.BaseOffset()}
	case commits && p.index <= p.commits: // not Unmarked: abort markers before it stay
		p.entry.Released++
	case commits:
		p.entry.Commits = Commits{p.index, e.AppendTimeMs, p.entry.Commits.Bytes + int64(state.FrameRoom+len(b))}
		fallthrough
	default:
		p.entry.Waiting = p.index
		return dst, true
	}
	// Invariant: no batch of its transaction is transactional any more, by an earlier pass or this one, which goes oldest first.
	if b.LastOffset()+1 < p.end {
		return dst, false
	}
	p.entry.Emptied++
	out = b.AppendEmptied(dst)
	record.Batch(out[len(dst):]).Settle()
	return out, false
}

package compaction

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// AbortedIn returns the aborted transactions of which a record may lie in [from, to). It must give the same answer for as long as
// a pass takes, on any goroutine.
type AbortedIn func(from, to record.Offset) []record.Aborted

// Decided tells what is known of transactions: all that have a record below offset stable have ended, and those of them that aborted
// does not list are committed. The pass ends before the entry that holds stable. Without this call all are taken for committed.
func (b *Builder) Decided(stable record.Offset, aborted AbortedIn) {
	b.stable, b.aborted = stable, aborted
}

// Release lets commit markers go through an index, however long tombstones stay. Who copies this log to another replica must not
// give it a batch of that part before a pass has made it plain.
func (b *Builder) Release(commits uint64) { b.commits = commits }

// Commits are the commit markers that a pass has left: the index of the last one, when that was appended, in milliseconds since
// 1970, and about how many bytes of the log all of them take. The zero value is none.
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

// appendSettled appends what stays of a batch of a transaction, as a plain one: of an aborted one no record.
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

// appendMarker is appendBatch for a control batch, which waits and goes as a tombstone does. One that commits may go sooner.
func (p *Plan) appendMarker(dst []byte, e state.Entry, b record.Batch) (out []byte, same bool) {
	m, err := b.Marker()
	switch commits := err == nil && m.Commit; {
	case p.index <= p.tombstones:
		p.entry.Unmarked = Place{p.index, b.BaseOffset()}
	case commits && p.index <= p.commits: // not Unmarked: abort markers in front of it stay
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

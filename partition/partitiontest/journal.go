package partitiontest

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// journal is all that was ever committed in one partition of a run with transactions, whatever retention and compaction do.
// It is copied as the high watermark passes, and works out by itself what became of each record.
type journal struct {
	w     *Transactions
	c     *Cluster
	name  txn.TopicPartition
	lines []line                                // by offset
	open  map[record.ProducerID][]record.Offset // records that no marker has followed yet
	at    record.Offset                         // of a reader that follows the leaders

	stable     record.Offset // the highest last stable offset that a leader has shown
	stableTerm record.Epoch  // the newest term whose leader has shown it
}

// line is one offset.
type line struct {
	of        *transaction // nil for a marker
	index     int          // among its records here
	key       string
	marker    record.Offset // that ended it; 0 while none has
	committed bool
	stable    record.Offset // the last stable offset of the log that ends with it
}

func newJournal(w *Transactions, p record.Partition) *journal {
	j := &journal{w: w, name: txn.TopicPartition{Topic: "t", Partition: p}, open: map[record.ProducerID][]record.Offset{}}
	w.after(0, j.poll)
	return j
}

func (j *journal) fail(property, format string, args ...any) {
	j.w.history.fail(property, "partition %d: %s", j.name.Partition, fmt.Sprintf(format, args...))
}

func (j *journal) waits() bool { return len(j.open) > 0 }

func (j *journal) end() record.Offset { return record.Offset(len(j.lines)) }

func (j *journal) stepped(h *host, eff partition.Effects) {
	for _, e := range eff.Enlist {
		j.enlist(h, e)
	}
	if v := eff.View; v != nil {
		for more := true; more && j.end() < v.HighWatermark; {
			batches := split(fetch(h, v, j.end(), 1<<20), j.end())
			for _, b := range batches {
				j.copy(b)
			}
			more = len(batches) > 0
		}
		j.checkStable(h, v)
	}
}

// fetch reads as a broker does; it returns nothing if the host cannot serve.
func fetch(h *host, v *segment.View, at record.Offset, maxBytes int) [][]byte {
	pieces, ok := v.Cached(at, maxBytes)
	if !ok {
		pieces, _ = h.readCold(v, at, maxBytes)
	}
	return pieces
}

// split returns the batches from an offset on.
func split(pieces [][]byte, at record.Offset) (batches []record.Batch) {
	for _, rest := range pieces {
		for len(rest) > 0 {
			b, next, err := record.Next(rest)
			must(err == nil, "a batch at or behind %d: %v", at, err)
			rest = next
			if b.LastOffset() >= at {
				batches = append(batches, b)
			}
		}
	}
	return batches
}

// copy takes the next batch. T6: a marker ends one transaction, the whole of it, and not before that was requested.
func (j *journal) copy(b record.Batch) {
	at, id := j.end(), b.ProducerID()
	must(b.BaseOffset() == at && b.Count() == 1, "%s was changed before anybody saw it at offset %d", b, at)
	l := line{stable: at + 1}
	if b.Control() {
		m, err := b.Marker()
		must(err == nil, "%v", err)
		for _, o := range j.open[id] {
			r, first := &j.lines[o], j.lines[j.open[id][0]]
			r.marker, r.committed = at, m.Commit
			switch {
			case r.of != first.of:
				j.fail("T6", "the marker at %d ends both transaction %d and %d", at, first.of.number, r.of.number)
			case first.index > 0:
				j.fail("T6", "the marker at %d ends the rest of transaction %d, which another has hit before", at, r.of.number)
			case m.Epoch == r.of.by.Epoch && r.of.endedAt.IsZero():
				j.fail("T6", "the marker at %d hits transaction %d, which is newer", at, r.of.number)
			}
		}
		delete(j.open, id)
	} else {
		for r, err := range b.Records(0) {
			must(err == nil, "%v", err)
			var number int
			_, err = fmt.Sscanf(string(r.Value), "%d-%d.", &number, &l.index)
			must(err == nil, "the value at %d: %v", at, err)
			l.of, l.key = j.w.made[number], string(r.Key)
		}
		j.open[id] = append(j.open[id], at)
	}
	for _, offsets := range j.open {
		l.stable = min(l.stable, offsets[0])
	}
	j.lines = append(j.lines, l)
}

// lastStable is the last stable offset as reported to consumers.
func (j *journal) lastStable(v *segment.View) record.Offset {
	if j.w.o.Break == ReadUnstable {
		return v.HighWatermark
	}
	return v.LastStable
}

// checkStable: T4, the last stable offset is where the oldest open transaction begins, and never goes back: neither in one
// incarnation of a replica, nor from one leader to the next.
func (j *journal) checkStable(h *host, v *segment.View) {
	stable := j.lastStable(v)
	if h.view != nil && stable < j.lastStable(h.view) {
		j.fail("T4", "the last stable offset of host %d went back from %d to %d in one life", h.id, h.view.LastStable, stable)
	}
	if (v.Ready || j.w.o.Break == StableOfAnyone) && v.Epoch >= j.stableTerm {
		if stable < j.stable {
			j.fail("T4", "the last stable offset went back from %d in epoch %d to %d in epoch %d", j.stable, j.stableTerm, stable, v.Epoch)
		}
		j.stable, j.stableTerm = stable, v.Epoch
	}
	if end := v.HighWatermark; end > 0 && end <= j.end() {
		// A follower that was sent a snapshot or a compacted log may know of transaction ends after its own log end.
		want := max(j.lines[end-1].stable, v.LogStart)
		if stable < want || stable > want && (v.Ready || !j.c.o.Compact && !j.c.o.Trim && !j.c.o.Move) {
			j.fail("T4", "host %d calls %d of %d stable, open transactions begin at %d", h.id, stable, end, want)
		}
	}
}

// poll reads on at a leader, and now and then everything at any replica. It never stops.
func (j *journal) poll() {
	w := j.w
	w.after(w.between(50*time.Millisecond, 500*time.Millisecond), j.poll)
	if h := j.c.claimant(); h != nil {
		j.at = j.read(h, j.at)
	}
	if h := j.c.hosts[w.rng.IntN(len(j.c.hosts))]; w.chance(0.1) && h.up && h.view != nil {
		j.read(h, 0)
	}
}

// read reads committed records, as Kafka's clients do or as all others, and returns the next offset.
func (j *journal) read(h *host, at record.Offset) record.Offset {
	v := h.view.Stable()
	for at = max(at, v.LogStart); at < v.LastStable; {
		pieces := fetch(h, v, at, 1+j.w.rng.IntN(4<<10))
		var listed []record.Aborted
		switch {
		case j.w.o.Break == ReadAborted:
		case j.w.chance(0.5):
			pieces, listed = v.WithAborted(pieces)
		default:
			pieces = v.WithoutAborted(pieces)
		}
		batches, aborted := split(pieces, at), map[record.ProducerID]bool{}
		if len(batches) == 0 {
			break
		}
		for _, b := range batches {
			for ; len(listed) > 0 && listed[0].First <= b.LastOffset(); listed = listed[1:] {
				aborted[listed[0].Producer] = true
			}
			j.missed(h, at, b.BaseOffset())
			switch m, err := b.Marker(); {
			case err == nil && !m.Commit:
				delete(aborted, m.Producer)
			case b.Control() || b.Count() == 0 || b.Transactional() && aborted[b.ProducerID()] || j.w.o.Break == SkipCommitted:
				j.missed(h, b.BaseOffset(), b.LastOffset()+1)
			default:
				j.got(h, b.BaseOffset())
			}
			at = b.LastOffset() + 1
		}
	}
	return at
}

// got: T1, a reader of committed records is given no other.
func (j *journal) got(h *host, at record.Offset) {
	j.w.reached["read-committed"]++
	if l := j.lines[at]; !l.committed {
		j.fail("T1", "host %d serves offset %d of transaction %d, which is aborted or open (marker at %d)", h.id, at, l.of.number, l.marker)
	}
}

// missed: T8, a reader is given every committed record, unless compaction has a later one of its key that is committed too.
func (j *journal) missed(h *host, from, to record.Offset) {
	for at := from; at < to; at++ {
		l := j.lines[at]
		switch {
		case !l.committed:
		case j.c.o.Compact && slices.ContainsFunc(j.lines[at+1:], func(n line) bool { return n.committed && n.key == l.key }):
			j.w.reached["committed-compacted"]++
		default:
			j.fail("T8", "host %d keeps offset %d of transaction %d from a reader, though it is committed", h.id, at, l.of.number)
		}
	}
}

// checkEnd: T5, long after the last fault and the last timeout no transaction is open. And every replica serves what it should.
func (j *journal) checkEnd() {
	if j.waits() {
		at := j.lines[j.end()-1].stable
		j.fail("T5", "transaction %d hangs at offset %d", j.lines[at].of.number, at)
	}
	for _, h := range j.c.hosts {
		if h.up && h.view != nil {
			j.missed(h, j.read(h, 0), h.view.LastStable)
		}
	}
}

// checkOutcomes: T2, a transaction ends the same way everywhere; T3, one whose commit was acknowledged is committed, with each of
// its records once; T1, one whose commit was never requested is not.
func (w *Transactions) checkOutcomes() {
	committed := make([]int, len(w.made))
	for _, j := range w.logs {
		for _, l := range j.lines {
			if l.committed {
				committed[l.of.number]++
			}
		}
	}
	for _, t := range w.made {
		n, written := committed[t.number], 0
		for _, k := range t.written {
			written += k
		}
		switch {
		case n > 0 && !t.commit:
			w.history.fail("T1", "transaction %d is committed, which nobody asked for", t.number)
		case n > 0 && n != written:
			w.history.fail("T2", "transaction %d is torn: %d records are committed, it has %d", t.number, n, written)
		case n == 0 && t.commit && t.known:
			w.history.fail("T3", "the commit of transaction %d was acknowledged, and is lost", t.number)
		}
	}
}

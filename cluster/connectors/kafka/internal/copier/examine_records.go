package copier

// Steps 3 and 4 of an examination, which compare records.

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// cursor is an offset at which a subject's copy is to be read.
type cursor struct {
	*subject
	at    record.Offset
	steps int // that it has gone back

	// Of the last read: the header of a batch without records, and whether a running task has appended since the end was read.
	emptied   record.Batch
	overtaken bool
}

// compareEnds goes back from each copy's end to its last batch with records.
func (e *examiner) compareEnds(ctx context.Context, all []*subject) {
	var pending []cursor
	for _, s := range all {
		pending = append(pending, cursor{subject: s, at: s.here.End - 1})
	}
	var gaps []probe // the last offsets that have no record
	for len(pending) > 0 {
		var found []probe
		var earlier []cursor
		unread := e.readEach(ctx, pending, examinedBytes, func(c cursor, withRecords []record.Batch) {
			var last record.Batch
			if len(withRecords) > 0 {
				last = withRecords[len(withRecords)-1]
			}
			// A read that finds later batches leaves out the header that tells an erased record from a marker.
			if c.steps == 0 && !c.overtaken && (last == nil || last.LastOffset() < c.at) {
				gaps = append(gaps, probe{subject: c.subject, window: window{c.at, c.here.End, c.emptied}})
			}
			if c.recordsHere = last != nil; c.recordsHere {
				found = append(found, c.probeOf(last))
			} else if c.at > c.shared() && c.steps < maxStepsBack {
				earlier = append(earlier, cursor{subject: c.subject, at: max(c.shared(), c.at-1<<(2*c.steps)), steps: c.steps + 1})
			}
		})
		e.compareEach(ctx, found, func(p probe) { p.newestAgrees, p.newestAt, p.endAgrees = true, p.from, p.to >= p.here.End })
		pending = append(unread, earlier...)
	}
	e.compareEach(ctx, slices.DeleteFunc(gaps, func(p probe) bool { return !p.undecided() }), func(p probe) { p.endAgrees = true })
}

// compareOldest lets the other cluster choose the batch. What its compaction has kept for longest is likely to be in the copy too.
func (e *examiner) compareOldest(ctx context.Context, all []*subject) {
	probes := make([]probe, len(all))
	for i, s := range all {
		probes[i] = probe{subject: s, window: window{from: s.shared()}, wanted: oldestBytes}
		// A recent batch spares the broker a read from its disk.
		if s.continuous() && s.shared() < s.agreedAt && s.agreedAt < s.here.End {
			probes[i] = probe{subject: s, window: window{from: s.agreedAt}}
		}
	}
	var pending []cursor
	e.fetchEach(ctx, probes, func(p probe, there *fetchedPartition, err error) {
		if p.there.Err = err; err != nil {
			return
		}
		for b, bad := range site.Batches(there, p.from) {
			if p.recordsThere = bad == nil && !b.Hidden && b.Count() > 0 && b.BaseOffset() < p.here.End; p.recordsThere {
				pending = append(pending, cursor{subject: p.subject, at: max(p.from, b.BaseOffset())})
				return
			}
		}
	})
	for len(pending) > 0 {
		var found []probe
		pending = e.readEach(ctx, pending, oldestBytes, func(c cursor, withRecords []record.Batch) {
			if len(withRecords) > 0 {
				found = append(found, c.probeOf(withRecords[0]))
			}
		})
		e.compareEach(ctx, found, func(p probe) { p.oldestAgrees = true })
	}
}

func (s *subject) probeOf(b record.Batch) probe {
	return probe{subject: s, window: window{max(b.BaseOffset(), s.shared()), b.LastOffset() + 1, b}}
}

// readEach reads the copies at the cursors, and returns those that did not fit into examinedBytes.
func (e *examiner) readEach(ctx context.Context, all []cursor, bytesEach int, see func(cursor, []record.Batch)) (unread []cursor) {
	reads := make([]mirror.Read, len(all))
	for i, c := range all {
		reads[i] = mirror.Read{Partition: c.local, From: c.at, MaxBytes: bytesEach}
	}
	results := e.env.Target.Logs.Read(ctx, reads, examinedBytes, replicaWait)
	advanced := false
	for i, r := range results {
		advanced = advanced || r.Err != nil || r.Next > all[i].at
	}
	for i, r := range results {
		switch c := all[i]; {
		case r.Err != nil:
			c.here.Err = r.Err
		case r.Next > c.at:
			c.emptied, c.overtaken = r.Emptied, r.Next > c.here.End
			see(c, slices.DeleteFunc(r.Batches, func(b record.Batch) bool { return b.Count() == 0 || b.BaseOffset() >= c.here.End }))
		case advanced:
			unread = append(unread, c)
		default:
			c.here.Err = fmt.Errorf("offset %d of the copy cannot be read yet", c.at)
		}
	}
	return unread
}

func (e *examiner) compareEach(ctx context.Context, probes []probe, agrees func(probe)) {
	e.fetchEach(ctx, probes, func(p probe, there *fetchedPartition, err error) {
		var c comparison
		if err == nil {
			c, err = compare(p.window, there, p.compacted)
		}
		switch {
		case err != nil:
			p.there.Err = err
		case c.differs:
			p.diverge(c.at)
		case c.agrees:
			agrees(p)
		}
	})
}

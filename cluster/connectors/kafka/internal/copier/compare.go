package copier

import (
	"bytes"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/proto/record"
)

// window is a range of offsets of the copy, with all its records.
type window struct {
	from, to record.Offset
	batch    record.Batch // nil, or only a header, if it has none
}

// comparison is the result of comparing a window with the other cluster. With neither flag, compaction has left nothing to compare.
type comparison struct {
	agrees  bool // some offset has the same record or header in both, or a window without records has a marker there
	differs bool
	at      record.Offset // the first difference
}

// compare takes a fetch from the window's first offset. Either side may lack a record that the other has, since each compacts at its own
// pace. But the copy never has a record in place of a marker, and lacks one only if its topic is compacted, or if the record was
// erased here, which leaves the header of its batch.
func compare(w window, there *fetchedPartition, compacted bool) (c comparison, _ error) {
	here, err := recordsIn(w.batch, w)
	if err != nil {
		return c, err
	}
	for b, bad := range site.Batches(there, w.from) {
		if bad != nil && bad.Offset >= w.to || bad == nil && b.BaseOffset() >= w.to {
			break
		}
		if bad != nil && bad.Damaged {
			return c, bad
		} else if bad != nil { // it was not copied from such a batch
			return comparison{differs: true, at: bad.Offset}, nil
		}
		if b.Hidden {
			if i, _ := search(here, b.BaseOffset()); i < len(here) && here[i].Offset <= b.LastOffset() {
				return comparison{differs: true, at: here[i].Offset}, nil
			}
			c.agrees = c.agrees || w.batch == nil || w.batch.Count() == 0
			continue
		}
		records, err := recordsIn(b.Batch, w)
		if err != nil {
			return c, err
		}
		mayBeErased := !compacted && site.SameHeader(w.batch, b.Batch)
		for _, r := range records {
			i, found := search(here, r.Offset)
			if found && !same(here[i], r) || !found && !compacted && !mayBeErased {
				return comparison{differs: true, at: r.Offset}, nil
			}
			c.agrees = c.agrees || found || mayBeErased
		}
	}
	return c, nil
}

func recordsIn(b record.Batch, w window) (records []record.Record, _ error) {
	if b == nil {
		return nil, nil
	}
	for r, err := range b.Records(0) {
		if err != nil {
			return nil, err
		}
		if w.from <= r.Offset && r.Offset < w.to {
			records = append(records, r)
		}
	}
	return records, nil
}

func search(records []record.Record, o record.Offset) (int, bool) {
	return slices.BinarySearchFunc(records, o, func(r record.Record, o record.Offset) int { return int(r.Offset - o) })
}

// same accepts a record that a Millstream cluster has erased, which leaves a tombstone with its key and its time.
func same(a, b record.Record) bool {
	if a.TimestampMs != b.TimestampMs || !bytes.Equal(a.Key, b.Key) {
		return false
	}
	erased := func(r record.Record) bool { return r.Value == nil && len(r.Headers) == 0 }
	sameHeader := func(a, b record.Header) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) }
	return erased(a) || erased(b) || bytes.Equal(a.Value, b.Value) && slices.EqualFunc(a.Headers, b.Headers, sameHeader)
}

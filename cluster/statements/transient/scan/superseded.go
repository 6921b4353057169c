package scan

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// firstSearchOffsets is how many of a partition's last offsets are searched for a truncation first. It doubles with each step back.
const firstSearchOffsets = 4096

// TruncationTest returns a function that recognizes the truncations of a captured table. It decodes only records without a key.
func TruncationTest(table source.Source, formats format.Formats) (func(key, value []byte) bool, error) {
	spec := table.ValueSpec()
	read, err := formats[table.ValueFormat].Reader(spec, slices.Repeat([]int{-1}, len(spec.Columns)))
	return func(key, value []byte) bool {
		return len(key) == 0 && value != nil && errors.Is(read(value, nil), source.ErrTruncated)
	}, err
}

// Superseded returns, for each partition of a captured table, an offset below which its last truncation covers all records. The
// truncation itself is not below it. It searches about limit offsets below before, and returns nil if they have none. s needs no Owner, and
// serves no other scan.
func (s *Scanner) Superseded(ctx context.Context, table source.Source, before, limit record.Offset) (ends []record.Offset, _ error) {
	s.Owner = noOwner{}
	d, err := source.NewDecoder(table, s.Formats, table.Slots(nil), 0)
	if err != nil {
		return nil, err
	}
	last, err := s.lastTruncation(ctx, table, d, before, limit)
	if last == nil || err != nil {
		return nil, err
	}
	if last.mayRewind && last.ends == nil && len(s.extents[table.Topic]) > 1 {
		return nil, nil // only a reader of all records sees that log positions go back, and warns
	}
	for _, c := range s.cursors(table.Topic, fetchBytes) {
		if c.number == last.partition {
			ends = append(ends, last.offset)
			continue
		}
		end, err := c.endOfOlder(ctx, d, last.version)
		if err != nil {
			return nil, err
		}
		if last.mayRewind && int(c.number) < len(last.ends) {
			end = max(end, min(last.ends[c.number], s.extents[table.Topic][c.number].end))
		}
		ends = append(ends, end)
	}
	return ends, nil
}

// FirstRecords follows Superseded. It visits the first records of each partition from starts, which may be nil, while more returns true.
func (s *Scanner) FirstRecords(ctx context.Context, topic string, starts []record.Offset, more func(key, value []byte) bool) error {
	for _, c := range s.cursors(topic, fetchBytes) {
		if int(c.number) < len(starts) {
			c.from = max(c.from, starts[c.number])
		}
		for range firstSearchOffsets {
			if !c.next(ctx) || !more(c.Key, c.Value) {
				break
			}
		}
		if c.close(); c.err != nil {
			return c.err
		}
	}
	return nil
}

// HadRecords reports whether a partition has records in [from, to), or may have had deleted ones there. A negative from is its start.
func (s *Scanner) HadRecords(ctx context.Context, topic string, from, to []record.Offset) (bool, error) {
	s.Owner = noOwner{}
	if err := s.Locate(ctx, topic); err != nil {
		return false, err
	}
	for p, c := range s.cursors(topic, fetchBytes) {
		if p >= len(to) || from[p] >= to[p] {
			continue
		}
		deleted := from[p] >= 0 && from[p] < c.from
		c.from, c.end = max(c.from, from[p]), min(c.end, to[p])
		found := deleted || c.next(ctx) && c.Offset < to[p]
		if c.close(); found || c.err != nil {
			return found, c.err
		}
	}
	return false, nil
}

// endOfOlder reads while the records are before a version, and returns the offset after the last of those, or 0.
func (c *cursor) endOfOlder(ctx context.Context, d *source.Decoder, v source.Version) (end record.Offset, _ error) {
	defer c.close()
	for c.next(ctx) {
		if own := d.Version(int32(c.number), &c.Record); !own.Before(v) || own.Disputes(v) {
			break
		}
		end = c.Offset + 1
	}
	return end, c.err
}

// foundTruncation is a result of lastTruncation.
type foundTruncation struct {
	landmark
	mayRewind bool // its table was first captured by 0.3.0, which does not mark that a connector has started over
}

func isHistory(h record.Header) bool { return h.Key == origin.HeaderHistory }

// lastTruncation searches backwards, so that its cost depends on the records since then. It returns nil if there is none.
func (s *Scanner) lastTruncation(
	ctx context.Context, table source.Source, d *source.Decoder, before, limit record.Offset,
) (last *foundTruncation, _ error) {
	truncates, err := TruncationTest(table, s.Formats)
	if err = errors.Join(err, s.Locate(ctx, table.Topic)); err != nil {
		return nil, err
	}
	for p, e := range s.extents[table.Topic] {
		var found *foundTruncation
		own := false
		e.end = min(e.end, before)
		e.start = max(e.start, e.end-limit)
		for end, n := e.end, record.Offset(firstSearchOffsets); end > e.start && found == nil; end, n = end-n, 2*n {
			c := &cursor{partition: partition{table.Topic, record.Partition(p)}, of: s, from: max(e.start, end-n), end: end, maxBytes: fetchBytes}
			for c.next(ctx) {
				if !own {
					_, own = origin.Captured(c.Headers)
				}
				if truncates(c.Key, c.Value) {
					at := landmark{partition: c.number, offset: c.Offset, version: d.Version(int32(p), &c.Record), ends: capturestate.Ends(c.Headers)}
					found = &foundTruncation{at, own && !slices.ContainsFunc(c.Headers, isHistory)}
				}
			}
			if c.err != nil {
				return nil, c.err
			}
		}
		if found != nil && (last == nil || last.version.Before(found.version)) {
			last = found
		}
		if own { // these connectors write truncations to partition 0
			break
		}
	}
	return last, nil
}

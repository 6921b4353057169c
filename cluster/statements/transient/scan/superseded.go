package scan

import (
	"context"
	"errors"
	"slices"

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
// truncation itself is not below it. Without one, it returns nil. s needs no Owner, and serves no other scan.
func (s *Scanner) Superseded(ctx context.Context, table source.Source) (ends []record.Offset, _ error) {
	s.Owner = noOwner{}
	d, err := source.NewDecoder(table, s.Formats, table.Slots(nil), 0)
	if err != nil {
		return nil, err
	}
	last, err := s.lastTruncation(ctx, table, d)
	if last == nil || err != nil {
		return nil, err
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
		ends = append(ends, end)
	}
	return ends, nil
}

// endOfOlder reads while the records are before a version, and returns the offset after the last of those, or 0.
func (c *cursor) endOfOlder(ctx context.Context, d *source.Decoder, v source.Version) (end record.Offset, _ error) {
	defer c.close()
	for c.next(ctx) && d.Version(int32(c.number), &c.Record).Before(v) {
		end = c.Offset + 1
	}
	return end, c.err
}

// lastTruncation searches backwards, so that its cost depends on the records since then. It returns nil if there is none.
func (s *Scanner) lastTruncation(ctx context.Context, table source.Source, d *source.Decoder) (last *landmark, _ error) {
	truncates, err := TruncationTest(table, s.Formats)
	if err = errors.Join(err, s.Locate(ctx, table.Topic)); err != nil {
		return nil, err
	}
	for p, e := range s.extents[table.Topic] {
		var found *landmark
		own := false
		for end, n := e.end, record.Offset(firstSearchOffsets); end > e.start && found == nil; end, n = end-n, 2*n {
			c := &cursor{partition: partition{table.Topic, record.Partition(p)}, of: s, from: max(e.start, end-n), end: end, maxBytes: fetchBytes}
			for c.next(ctx) {
				if !own {
					_, own = origin.Captured(c.Headers)
				}
				if truncates(c.Key, c.Value) {
					found = &landmark{partition: c.number, offset: c.Offset, version: d.Version(int32(p), &c.Record)}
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

package reverse

// An offset between two marks is translated by counting the records of our log between them:
//
//	marks 100→100 and 110→107     here: 100 101 · 103 104 · 106 107 108 ·     offset 106: 4 records before it, 3 from it on
//
// From the first mark that gives 104, and from the second 107−3 = 104. If compaction or retention has removed records since they were
// copied, the two differ and the truth lies between them. The lower one repeats records, and skips none.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	maxHints  = 32   // for each partition
	firstHint = 1024 // offsets after a translated one
)

// bounds holds the offsets there between which a translation lies. They are equal if it is exact.
type bounds struct{ low, high record.Offset }

// enclosing returns the nearest marks at or before an offset, and after it. It must be between the first and the last of marks.
func enclosing(marks, hints []mark, offset record.Offset) (before, after mark) {
	before, after = marks[0], marks[len(marks)-1]
	for _, m := range slices.Concat(marks, hints) {
		if m.Here <= offset && m.Here > before.Here {
			before = m
		} else if m.Here > offset && m.Here < after.Here {
			after = m
		}
	}
	return before, after
}

// census counts the records between two marks, on either side of an offset.
type census struct {
	before, after mark
	offset        record.Offset
	lower, upper  record.Offset // how many are below offset, and how many are not
	start         record.Offset // of our log, when it was last read
	// passed has marks that hold if no record has vanished. Their distances from offset double, so a group that moves on is
	// translated with ever shorter reads.
	passed []mark
}

// add takes the next batch, and counts its records from an offset on.
func (c *census) add(b record.Batch, from record.Offset) error {
	switch first, end := b.BaseOffset(), b.LastOffset()+1; {
	case first >= from && end <= c.offset:
		c.lower += record.Offset(b.Count())
	case first >= max(from, c.offset) && end <= c.after.Here:
		c.upper += record.Offset(b.Count())
	default:
		for r, err := range recordsFrom([]record.Batch{b}, from) {
			if err != nil {
				return err
			}
			if r.Offset < c.offset {
				c.lower++
			} else if r.Offset < c.after.Here {
				c.upper++
			}
		}
	}
	if end := b.LastOffset() + 1; end < c.after.Here && end-c.offset >= firstHint<<len(c.passed) {
		c.passed = append(c.passed, mark{end, c.before.There + c.lower + c.upper})
	}
	return nil
}

func (c *census) complete() bool { return c.before.There+c.lower+c.upper == c.after.There }

func (c *census) bounds(compacted bool) bounds {
	b := bounds{
		low:  max(c.before.There+c.lower, c.after.There-(c.after.Here-c.offset)),
		high: min(c.after.There-c.upper, c.before.There+(c.offset-c.before.Here)),
	}
	if onlyRetention := !compacted && c.before.Here < c.start && c.start <= c.offset; onlyRetention {
		b.low = b.high // every record from offset on is still there
	}
	return b
}

// translator translates the offsets of groups. It is not safe for concurrent use.
type translator struct {
	logs  mirror.Logs
	hints map[mirror.Partition][]mark // exact translations, the oldest first
}

// translate takes an offset that is at most p.Next.
func (t *translator) translate(ctx context.Context, p *partition, offset record.Offset) (bounds, error) {
	switch {
	case offset <= p.Marks[0].Here:
		return bounds{offset, offset}, nil
	case offset >= p.last().Here:
		return bounds{p.last().There, p.last().There}, nil
	}
	c := census{offset: offset}
	c.before, c.after = enclosing(p.Marks, t.hints[p.Partition], offset)
	if b := c.bounds(true); b.low == b.high {
		return b, nil
	}
	if err := t.count(ctx, p.Partition, &c); err != nil {
		return bounds{}, fmt.Errorf("translate offset %d of %s/%d: %w", offset, p.Topic, p.Number, err)
	}
	b := c.bounds(p.topic.Compacted)
	if c.complete() {
		hints := slices.Concat(t.hints[p.Partition], c.passed, []mark{{offset, b.low}})
		t.hints[p.Partition] = hints[max(0, len(hints)-maxHints):]
	}
	return b, nil
}

func (t *translator) count(ctx context.Context, p mirror.Partition, c *census) error {
	for from := c.before.Here; from < c.after.Here; {
		read := t.logs.Read(ctx, []mirror.Read{{Partition: p, From: from, MaxBytes: partitionBytes}}, partitionBytes, readWait)[0]
		if errors.Is(read.Err, fault.OffsetOutOfRange) {
			if r := t.logs.Ranges(ctx, []mirror.Partition{p})[0]; r.Err == nil && r.Start > from {
				from, c.start = r.Start, r.Start
				continue
			}
		}
		if read.Err != nil || read.Next <= from {
			return cmp.Or(read.Err, ctx.Err(), errors.New("this node does not have its records yet"))
		}
		for _, b := range read.Batches {
			if err := c.add(b, from); err != nil {
				return err
			}
		}
		from = read.Next
	}
	return nil
}

package cutover

// A suspect is the newest record of its key in the compared range, and only one side has it. Both logs are compacted while they are read,
// so each test reads anew, and rests on two facts: a record that is gone never comes back, and a tombstone outlasts the older records of
// its key.
//
// A value is explained if
//  1. the side that lacks it has a newer record of the key, anywhere up to its present end;
//  2. its own side has a newer tombstone, which may have expired on the other side; or
//  3. it has meanwhile vanished from its own side too.
//
// A tombstone may have expired on the side that lacks it. It is a difference only if that side still has an older value of the key.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

type suspect struct {
	offset    record.Offset
	in        side // has it
	tombstone bool
	outlived  bool // of a tombstone: the other side's newest record of the key is an older value
}

// suspects are those that one side has.
type suspects map[keyHash]suspect

func (all suspects) first(match func(suspect) bool) (offset record.Offset, found bool) {
	offset = growingEnd
	for _, s := range all {
		if match(s) {
			offset, found = min(offset, s.offset), true
		}
	}
	return offset, found
}

func isTombstone(s suspect) bool { return s.tombstone }

func isValue(s suspect) bool { return !s.tombstone }

// judge takes the suspects of one side out of all, and notes those without an explanation.
func (c *comparison) judge(ctx context.Context, in side, all map[keyHash]suspect) error {
	own := suspects{}
	for h, s := range all {
		if s.in == in {
			own[h] = s
			delete(all, h)
		}
	}
	if len(own) == 0 || c.enough() {
		return nil
	}
	lacking, err := c.searchLacking(ctx, in.other(), own)
	if err != nil {
		return err
	}
	if _, values := own.first(isValue); values && c.mirrored {
		_, err = c.scan(ctx, in, c.to, growingEnd, own, func(r *record.Record, h keyHash, s suspect) bool {
			if !s.tombstone && r.Value == nil && r.Offset < lacking.end {
				delete(own, h)
			}
			return len(own) > 0
		})
		if err != nil {
			return err
		}
	}
	var stale []record.Offset
	for _, s := range own {
		if s.tombstone {
			stale = append(stale, s.offset)
		}
	}
	slices.Sort(stale)
	for _, offset := range stale[:min(len(stale), maxDifferences)] {
		c.differ(offset, "only %s has a tombstone, and %s still has a value of its key", in, in.other())
	}
	return c.confirmValues(ctx, in, own, c.forgets && lacking.end > c.to)
}

// searchLacking drops the suspects that the side which lacks them explains. It returns that side's last chunk.
func (c *comparison) searchLacking(ctx context.Context, lacking side, own suspects) (chunk, error) {
	from := c.to
	if _, tombstones := own.first(isTombstone); tombstones {
		from = 0
	}
	last, err := c.scan(ctx, lacking, from, growingEnd, own, func(r *record.Record, h keyHash, s suspect) bool {
		if s.outlived = r.Value != nil; r.Offset > s.offset {
			delete(own, h)
		} else {
			own[h] = s
		}
		return len(own) > 0
	})
	maps.DeleteFunc(own, func(_ keyHash, s suspect) bool {
		return s.tombstone && !s.outlived || !s.tombstone && c.expiredIn(lacking, last.start, s.offset)
	})
	return last, err
}

// confirmValues notes the values that their side still has.
func (c *comparison) confirmValues(ctx context.Context, in side, own suspects, undecidable bool) error {
	from, found := own.first(isValue)
	if !found {
		return nil
	}
	_, err := c.scan(ctx, in, from, c.to, own, func(r *record.Record, _ keyHash, s suspect) bool {
		switch {
		case s.tombstone || r.Offset != s.offset:
		case undecidable:
			c.undecided = append(c.undecided, r.Offset)
			return len(c.undecided) < maxDifferences
		default:
			c.differ(r.Offset, "only %s has the newest record of its key", in)
		}
		return !c.enough()
	})
	return err
}

// scan visits the records that have the key of a suspect, until visit returns false. It returns the last chunk.
func (c *comparison) scan(
	ctx context.Context, in side, from, to record.Offset, own suspects, visit func(*record.Record, keyHash, suspect) bool,
) (chunk, error) {
	for at := (cursor{read: c.logs[in], from: from, to: to}); ; at.pop() {
		r, err := at.peek(ctx)
		if err != nil {
			return at.chunk, fmt.Errorf("in %s: %w", in, err)
		}
		if r == nil {
			return at.chunk, nil
		}
		h := c.hash(r.Key)
		if s, ok := own[h]; ok && r.Key != nil && !visit(r, h, s) {
			return at.chunk, nil
		}
	}
}

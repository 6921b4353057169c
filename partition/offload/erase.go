package offload

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// eraseDue waits while the list begins with a page, whose first segments may be deleted already.
func (t *Task) eraseDue() bool {
	return t.enabled() && len(t.list.Erasures) > 0 && (t.list.Empty() || !t.list.Segments[0].IsPage())
}

// erase rewrites one segment without its erased records. It also settles the erasures that are in no segment: this change outdates
// every earlier upload, and later ones leave those records out.
func (t *Task) erase(ctx context.Context) error {
	var listed []record.Offset
	if !t.list.Empty() {
		listed = t.erasuresIn(tiered.Segment{Name: t.list.Segments[0].Name, End: t.list.End()})
	}
	change := tiered.Change{Kind: tiered.Put}
	var erased []record.Offset
	r := rewrite{segment: func(s tiered.Segment) (tiered.Segment, error) {
		erased, t.eraseFrom = t.erasuresIn(s), s.End
		if s.Dir != t.dir { // from before the cluster's recovery, so it is never deleted
			t.garbage.sweepSoon()
			if err := t.mark(ctx, erasedDir, s.Name); err != nil {
				return s, err
			}
		}
		return t.rewriteSegment(ctx, s, erased)
	}}
	if len(listed) > 0 {
		at, _ := slices.BinarySearch(listed, t.eraseFrom) // in turns, so that a damaged segment does not hold up the others
		r.offset = listed[at%len(listed)]
		t.eraseFrom = r.offset + 1
		s, err := t.rewriteEntry(ctx, tiered.After(t.list.Segments, r.offset)[0], &r)
		if err != nil {
			return err
		}
		change.Segments = []tiered.Segment{s}
	}
	change.Erased = slices.DeleteFunc(slices.Clone(t.list.Erasures), func(o record.Offset) bool {
		_, isListed := slices.BinarySearch(listed, o)
		_, isErased := slices.BinarySearch(erased, o)
		return isListed && !isErased
	})
	if err := t.commit(ctx, change); err != nil {
		return err
	}
	for _, old := range r.replaced {
		t.discard(old)
	}
	return nil
}

// rewrite is the replacement of the segment that holds an offset, and of the pages that lead to it.
type rewrite struct {
	offset   record.Offset
	segment  func(old tiered.Segment) (tiered.Segment, error) // uploads the new one
	replaced []tiered.Name
}

func (t *Task) rewriteEntry(ctx context.Context, s tiered.Segment, r *rewrite) (tiered.Segment, error) {
	if r.replaced = append(r.replaced, s.Name); !s.IsPage() {
		s, err := r.segment(s)
		if err == nil {
			err = t.verify(ctx, s)
		}
		return s, err
	}
	entries, err := t.loader(ctx)(s)
	if err != nil {
		return s, err
	}
	entries = slices.Clone(entries)
	inner := &tiered.After(entries, r.offset)[0]
	if *inner, err = t.rewriteEntry(ctx, *inner, r); err != nil {
		return s, err
	}
	return t.putPage(ctx, entries)
}

func (t *Task) rewriteSegment(ctx context.Context, s tiered.Segment, offsets []record.Offset) (tiered.Segment, error) {
	old, err := segmentfile.Open(ctx, t.p.Objects, s.Ref())
	if err != nil {
		return s, err
	}
	orders := make(erasure.List, len(offsets))
	for i, o := range offsets {
		orders[i].Offset = o
	}
	eraser, name, description := erasure.NewEraser(orders), t.newName(s.Base), old.Description
	description.ID = name.ID
	footer, err := segmentfile.Put(ctx, t.p.Objects, name.Key(), func(w *segmentfile.Writer) (segmentfile.Description, error) {
		var kept []byte
		for batches, err := range old.All(ctx) {
			if err == nil {
				kept, err = eraser.AppendKept(kept[:0], batches)
			}
			if err == nil {
				err = w.Append(kept)
			}
			if err != nil {
				return description, err
			}
		}
		return description, nil
	})
	if err != nil {
		return s, err
	}
	rewritten := segmentOf(name, footer, s.AppendTimeMs)
	rewritten.End = s.End
	return rewritten, nil
}

package offload

import (
	"context"

	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/state/objectstore"
)

// loader returns a tiered.Loader for one job. It keeps the last page of each level, which is enough for ascending look-ups.
func (t *Task) loader(ctx context.Context) tiered.Loader {
	last := map[uint8]unfolded{}
	return func(page tiered.Segment) ([]tiered.Segment, error) {
		if known := last[page.Level]; known.page == page {
			return known.entries, nil
		}
		object := make([]byte, page.Size)
		if err := t.p.Objects.Get(ctx, page.Key(), 0, object); err != nil {
			return nil, err
		}
		entries, err := tiered.DecodePage(page, object)
		if err != nil {
			return nil, objectstore.Damaged(t.p.Objects.URL(page.Key()), "it is no valid page of remote segments")
		}
		last[page.Level] = unfolded{page, entries}
		return entries, nil
	}
}

func (t *Task) pageDue() bool {
	return t.enabled() && !t.list.Empty() && (t.list.Segments[0].IsPage() || tiered.Foldable(t.list.Segments, t.p.PageEntries) != nil)
}

// page moves older entries into a page. It also takes the oldest page apart, so that retention needs no request.
func (t *Task) page(ctx context.Context) error {
	if run := tiered.Foldable(t.list.Segments, t.p.PageEntries); run != nil {
		page, err := t.putPage(ctx, run)
		if err != nil {
			return err
		}
		return t.commit(ctx, tiered.Change{Kind: tiered.Put, Segments: []tiered.Segment{page}})
	}
	page := t.list.Segments[0]
	entries, err := t.loader(ctx)(page)
	if err == nil {
		err = t.commit(ctx, tiered.Change{Kind: tiered.Put, Segments: entries})
	}
	if err == nil {
		t.discard(page.Name)
	}
	return err
}

func (t *Task) putPage(ctx context.Context, entries []tiered.Segment) (tiered.Segment, error) {
	page, object := tiered.NewPage(t.newName(entries[0].Base), entries)
	err := objectstore.PutBytes(ctx, t.p.Objects, page.Key(), object)
	if err == nil {
		_, err = t.loader(ctx)(page) // it will be the only place that has these entries
	}
	return page, err
}

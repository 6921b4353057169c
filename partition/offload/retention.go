package offload

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/partition/retention"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

// maxReleased is how many segments one job verifies and releases.
const maxReleased = 64

// expired returns the end of the leading entries that a policy lets go, or 0. later are the rest of the list.
func (t *Task) expired(p retention.Policy, entries, later []tiered.Segment) (to record.Offset) {
	var left int64
	if p.Bytes > 0 {
		own, _ := tiered.SizeOf(entries)
		rest, _ := tiered.SizeOf(later)
		left = own + rest + t.backlog.lowerBound(t.View)
	}
	for i := range entries {
		if left -= entries[i].Bytes(); !p.Expires(t.NowMs, entries[i].AppendTimeMs, left) {
			break
		}
		to = entries[i].End
	}
	return to
}

// expireDue covers the uploaded records. The replica applies the same policy to its local log, also while nothing can be uploaded.
func (t *Task) expireDue() bool {
	return t.enabled() && t.expired(t.Retention, t.list.Segments, nil) > 0
}

func (t *Task) expire(ctx context.Context) error {
	return t.p.Leader.Trim(ctx, t.expired(t.Retention, t.list.Segments, nil))
}

// unfolded caches the entries of the page in which the local log begins.
type unfolded struct {
	page    tiered.Segment
	entries []tiered.Segment
}

// oldestLocal returns the entries from the local start on, in two parts. The first begins with a page if that must be loaded.
func (t *Task) oldestLocal() (entries, later []tiered.Segment) {
	entries = tiered.After(t.list.Segments, t.list.Local)
	if len(entries) > 0 && entries[0] == t.local.page {
		return tiered.After(t.local.entries, t.list.Local), entries[1:]
	}
	t.local = unfolded{}
	return entries, nil
}

func (t *Task) localRetention() retention.Policy {
	return retention.Policy{Ms: t.Tiering.LocalMs, Bytes: t.Tiering.LocalBytes}
}

func (t *Task) releaseDue() bool {
	if !t.copies() || !t.localRetention().Limited() {
		return false
	}
	entries, later := t.oldestLocal()
	return len(entries) > 0 && (entries[0].IsPage() || t.expired(t.localRetention(), entries, later) > 0)
}

// release lets the replicas drop the records that local retention does not keep. Their segments may have been uploaded long ago,
// or to another store, so it checks each of them first.
func (t *Task) release(ctx context.Context) error {
	load := t.loader(ctx)
	entries, later := t.oldestLocal()
	if entries[0].IsPage() {
		page := tiered.After(t.list.Segments, t.list.Local)[0]
		entries, err := tiered.Unfold(load, page, t.list.Local)
		if err == nil {
			t.local = unfolded{page, entries}
		}
		return t.withdrawIfLost(ctx, t.list.Local, err)
	}
	limit, to, count := t.expired(t.localRetention(), entries, later), t.list.Local, 0
	for s, err := range t.list.From(load, to) {
		if err == nil {
			err = t.verify(ctx, s)
		}
		if err != nil {
			return t.withdrawIfLost(ctx, to, err)
		}
		if to, count = s.End, count+1; to >= limit || count == maxReleased {
			break
		}
	}
	return t.commit(ctx, tiered.Change{Kind: tiered.Release, Offset: to})
}

func (t *Task) verify(ctx context.Context, s tiered.Segment) error {
	object, err := t.p.Objects.Stat(ctx, s.Key())
	if err == nil && object.Size != s.Size {
		return objectstore.Damaged(t.p.Objects.URL(s.Key()), "its size has changed")
	}
	return err
}

func lost(err error) bool {
	return errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrDamaged)
}

// withdrawIfLost has the local records from an offset on uploaded again, if cause says that their object is lost. It returns
// cause, so that the job backs off.
func (t *Task) withdrawIfLost(ctx context.Context, from record.Offset, cause error) error {
	if !lost(cause) {
		return cause
	}
	// Unfolding keeps the sizes exact. A page that is lost itself can only be shortened.
	entries, err := tiered.Unfold(t.loader(ctx), tiered.After(t.list.Segments, from)[0], from)
	if err != nil && !lost(err) {
		return err
	}
	if err := t.commit(ctx, tiered.Change{Kind: tiered.Withdraw, Offset: from, Segments: entries}); err != nil {
		return err
	}
	t.p.Logger.Warn("an uploaded object is lost: the local records are uploaded again", "offset", from, "err", cause)
	return cause
}

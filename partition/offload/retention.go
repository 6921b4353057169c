package offload

import (
	"context"

	"github.com/millstream-io/millstream/partition/retention"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
)

// One job verifies and releases so many segments, or ends after so many bytes. That is more than an upload adds, so releases catch up.
const (
	maxReleased      = 64
	maxReleasedBytes = 96 << 20
)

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
	if !t.copies() || !t.Pressed && !t.localRetention().Limited() {
		return false
	}
	entries, later := t.oldestLocal()
	return len(entries) > 0 && (entries[0].IsPage() || t.releasable(entries, later) > 0)
}

// releasable returns the end of the leading entries that the nodes need not keep, or 0.
func (t *Task) releasable(entries, later []tiered.Segment) record.Offset {
	if t.Pressed {
		return t.list.End()
	}
	return t.expired(t.localRetention(), entries, later)
}

// release lets the replicas drop the records that local retention does not keep. Their segments may have been uploaded long ago,
// or to another store, so it reads each of them first.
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
	limit, to, count, bytes := t.releasable(entries, later), t.list.Local, 0, int64(0)
	for s, err := range t.list.From(load, to) {
		if err != nil {
			return t.withdrawIfLost(ctx, to, err)
		}
		if err = t.verify(ctx, s); err != nil && count > 0 {
			break // the next job begins with it
		} else if unusable(err) {
			return t.uploadAgain(ctx, s, err)
		} else if err != nil {
			return err
		}
		if to, count, bytes = s.End, count+1, bytes+s.Size; to >= limit || count == maxReleased || bytes >= maxReleasedBytes {
			break
		}
	}
	return t.commit(ctx, tiered.Change{Kind: tiered.Release, Offset: to})
}

// withdrawIfLost has the local records from an offset on uploaded again, if cause says that their page is unusable. It returns
// cause, so that the job backs off.
func (t *Task) withdrawIfLost(ctx context.Context, from record.Offset, cause error) error {
	if !unusable(cause) {
		return cause
	}
	// Unfolding keeps the sizes exact. A page that is lost itself can only be shortened.
	entries, err := tiered.Unfold(t.loader(ctx), tiered.After(t.list.Segments, from)[0], from)
	if err != nil && !unusable(err) {
		return err
	}
	if err := t.commit(ctx, tiered.Change{Kind: tiered.Withdraw, Offset: from, Segments: entries}); err != nil {
		return err
	}
	t.p.Logger.Warn("an uploaded object is lost: the local records are uploaded again", "offset", from, "err", cause)
	return cause
}

package offload

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// readBytes is how much of the log an upload holds in memory.
const readBytes = 1 << 20

func (t *Task) uploadDue() bool {
	if !t.copies() || t.measureDue() || t.View.LastStable <= t.list.End() {
		return false
	}
	size, ageMs := t.backlog.estimate(t.View), t.NowMs-t.backlog.oldestMs
	return size >= t.Tiering.SegmentBytes || ageMs >= t.Tiering.SegmentMs || t.Pressed && size >= pressedBytes && ageMs >= pressedMs
}

// upload streams the next segment from the log to the object store, and commits it.
func (t *Task) upload(ctx context.Context) error {
	if err := t.checkSameStore(ctx); err != nil {
		return err
	}
	u, err := t.beginUpload(ctx, t.list.End(), t.View.LastStable, t.Tiering.SegmentBytes)
	if err != nil {
		return err
	}
	s, err := t.putSegment(ctx, t.newName(u.end), u)
	if err != nil {
		return err
	}
	if err := t.commit(ctx, tiered.Change{Kind: tiered.Put, Segments: []tiered.Segment{s}, Erased: t.erasuresIn(s)}); err != nil {
		return err
	}
	u.backlog.advance(t.View, s.End)
	t.backlog, t.done.UploadedBytes, t.done.UploadedSegments = u.backlog, s.Size, 1
	return nil
}

func (t *Task) putSegment(ctx context.Context, name tiered.Name, u *uploader) (tiered.Segment, error) {
	footer, err := segmentfile.Put(ctx, t.p.Objects, name.Key(), func(w *segmentfile.Writer) (segmentfile.Description, error) {
		for !u.complete && u.next <= u.last {
			if err := u.copyEntries(ctx, w); err != nil {
				return segmentfile.Description{}, err
			}
		}
		return segmentfile.Description{
			ID: name.ID, Partition: t.p.Partition, From: name.Base, To: u.end,
			Aborted: t.View.AbortedIn(name.Base, u.end), Epochs: epochsIn(t.View.Epochs, name.Base, u.end),
		}, nil
	})
	if err != nil {
		return tiered.Segment{}, err
	}
	return segmentOf(name, footer, u.appendTimeMs), nil
}

// checkSameStore keeps a log from being split over two stores, as it would be after a change of the URL or with a folder that is not
// mounted. One lost object does not stop uploads, unless it is the only one.
func (t *Task) checkSameStore(ctx context.Context) error {
	if t.list.Local == t.list.Start {
		return nil
	}
	all := t.list.Segments
	for _, s := range [...]tiered.Segment{all[len(all)-1], all[len(all)/2], all[0]} {
		if _, err := t.p.Objects.Stat(ctx, s.Key()); !errors.Is(err, objectstore.ErrNotFound) {
			return err
		}
	}
	return fault.New(fault.StorageError, "the object store lacks the earlier segments, such as %s", t.p.Objects.URL(all[0].Key())).
		WithHint("use the store that has them, or copy them here; if they are lost, delete the records before offset %d", t.list.Local)
}

// uploader copies the batches of one segment. It reads the store only: the view's memory may hold records that were erased since.
type uploader struct {
	log     state.LogStore
	view    *segment.View
	eraser  *erasure.Eraser
	limit   int64
	to      record.Offset
	backlog backlog
	entries []state.Entry

	next, last   uint64        // the entries that are left, committed and on the disk
	end          record.Offset // of what is copied
	appendTimeMs int64
	complete     bool
}

// beginUpload prepares a segment of the stable offsets [from, to), which ends earlier once it has limit bytes.
func (t *Task) beginUpload(ctx context.Context, from, to record.Offset, limit int64) (u *uploader, err error) {
	var orders erasure.List
	if t.View.Erasures > 0 {
		if orders, err = t.p.Leader.PendingErasures(ctx); err != nil {
			return nil, err
		}
	}
	first, err := t.entryAt(from)
	if err != nil {
		return nil, err
	}
	tail, _, err := t.p.Log.Load(t.View.Replica)
	if err != nil {
		return nil, err
	}
	return &uploader{
		log: t.p.Log, view: t.View, eraser: erasure.NewEraser(orders), limit: limit, to: to, backlog: t.backlog,
		next: first.Index, last: min(tail.Last, t.View.LastIndex()), end: batchStart(first, from),
	}, nil
}

// entryAt reads the committed entry that holds an offset.
func (t *Task) entryAt(o record.Offset) (state.Entry, error) {
	index, err := t.p.Log.Seek(t.View.Replica, o)
	if err != nil {
		return state.Entry{}, err
	}
	entries, err := t.p.Log.Entries(t.View.Replica, index, index+1, 1, nil)
	if err != nil {
		return state.Entry{}, err
	}
	if len(entries) == 0 || index > t.View.LastIndex() {
		return state.Entry{}, errOutdated
	}
	e := entries[0]
	e.Index = index // a run of compacted entries may begin before the log
	return e, nil
}

// batchStart returns the base of the batch that holds o, or o. They differ if a trim has ended inside a batch.
func batchStart(e state.Entry, o record.Offset) record.Offset {
	if e.Type != state.EntryRecords {
		return o
	}
	for b, rest, err := record.Next(e.Payload()); err == nil; b, rest, err = record.Next(rest) {
		if b.LastOffset() >= o {
			return min(b.BaseOffset(), o)
		}
	}
	return o
}

// copyEntries copies what one read of the log returns.
func (u *uploader) copyEntries(ctx context.Context, w *segmentfile.Writer) (err error) {
	size := int(min(u.limit-w.Size(), readBytes))
	if lender, lends := u.log.(state.Lender); lends {
		var loan state.Loan
		defer loan.Release()
		u.entries, err = lender.Lend(u.view.Replica, u.next, u.last+1, size, u.entries[:0], &loan)
	} else {
		u.entries, err = u.log.Entries(u.view.Replica, u.next, u.last+1, size, u.entries[:0])
	}
	for i := 0; i < len(u.entries) && err == nil && !u.complete; i++ {
		err = u.copyEntry(w, u.entries[i])
	}
	if err != nil {
		return err
	}
	return ctx.Err()
}

func (u *uploader) copyEntry(w *segmentfile.Writer, e state.Entry) (err error) {
	if e, _, err = u.eraser.Keep(e); err != nil {
		return err
	}
	if u.next = e.Through() + 1; e.Last >= u.end {
		u.appendTimeMs = e.AppendTimeMs
	}
	for rest := e.Payload(); e.Type == state.EntryRecords && len(rest) > 0; {
		var b record.Batch
		if b, rest, err = record.Next(rest); err != nil {
			return err
		}
		if b.LastOffset() < u.end || b.BaseOffset() >= u.to {
			continue
		}
		if err := w.Append(b); err != nil {
			return err
		}
		u.backlog.subtract(b)
		if u.end, u.complete = b.LastOffset()+1, w.Size() >= u.limit; u.complete {
			return nil
		}
	}
	u.end = min(e.Next(), u.to) // past the gaps of a topic that was compacted earlier
	u.complete = u.end == u.to
	return nil
}

func segmentOf(name tiered.Name, f *segmentfile.Footer, appendTimeMs int64) tiered.Segment {
	ref := f.Ref("")
	return tiered.Segment{
		Name: name, End: f.To, Size: ref.Size, FooterSize: ref.FooterSize, MaxTimestampMs: f.MaxTimestampMs(), AppendTimeMs: appendTimeMs,
	}
}

// epochsIn returns the leader epochs of the offsets [from, to).
func epochsIn(all []segment.EpochStart, from, to record.Offset) (epochs []segmentfile.EpochStart) {
	for i, e := range all {
		if e.Start < to && (i+1 == len(all) || all[i+1].Start > from) {
			epochs = append(epochs, segmentfile.EpochStart(e))
		}
	}
	return epochs
}

// erasuresIn returns the pending erasures within a segment.
func (t *Task) erasuresIn(s tiered.Segment) []record.Offset {
	from, _ := slices.BinarySearch(t.list.Erasures, s.Base)
	to, _ := slices.BinarySearch(t.list.Erasures, s.End)
	return t.list.Erasures[from:to]
}

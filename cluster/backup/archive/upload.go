package archive

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// The bounds of one read of the log store.
const (
	readEntries = 1024
	readBytes   = 1 << 20
)

// Upload copies one pinned log into a location.
type Upload struct {
	Store    objectstore.Store
	Logs     state.LogStore
	Remote   objectstore.Store // of tiered storage; nil without one
	Transfer *Transfer

	Partition record.TopicPartition
	Cut       *partition.Cut
	Stored    []Segment // what the location has of the partition
	Unchanged []Segment // of an earlier cut with the same partition.Revision: they need not be read
	Full      bool      // upload stored segments again

	reusable map[Segment]bool
}

// EmptyLog is a log that has no record, and continues after a cut.
func EmptyLog(cut *partition.Cut) Log {
	l := Log{Start: cut.View.HighWatermark, End: cut.View.HighWatermark}
	for _, e := range cut.View.Epochs {
		l.Epochs = append(l.Epochs, Epoch(e))
	}
	return l
}

// Run blocks until the location has all segments of the log.
func (u *Upload) Run(ctx context.Context) (l Log, err error) {
	u.reusable = map[Segment]bool{}
	for _, s := range u.Stored {
		u.reusable[s] = !u.Full
	}
	unchanged := map[record.Offset]Segment{}
	for _, s := range u.Unchanged {
		unchanged[s.From] = s
	}
	l = EmptyLog(u.Cut)
	l.Start = u.Cut.View.Earliest()
	from := l.Start
	if remote := u.Cut.View.Remote; !remote.Empty() {
		if l.Segments, err = u.copyTiered(ctx, remote); err != nil {
			return Log{}, err
		}
		from = remote.End()
	}
	for b := boundariesOf(u.Stored, l.End); from < l.End; {
		s, limit := unchanged[from], b.limit(from, l.End)
		if s.To != limit || s.Tiered || !u.reusable[s] {
			if s, err = u.copyLocal(ctx, from, limit); err != nil {
				return Log{}, err
			}
		}
		l.Segments, from = append(l.Segments, s), s.To
	}
	return l, nil
}

// copyLocal stores the batches from an offset on, up to a limit or to the size of a segment.
func (u *Upload) copyLocal(ctx context.Context, from, limit record.Offset) (Segment, error) {
	d := segmentfile.Description{Partition: u.Partition, From: from, To: limit}
	var batches [][]byte
	size := 0
	err := u.scan(ctx, from, func(b record.Batch) bool {
		if b.BaseOffset() >= limit {
			return false
		}
		if size >= segmentBytes {
			d.To = b.BaseOffset()
			return false
		}
		// The log start may lie inside a batch, and so may a limit from before an unclean recovery.
		d.From, d.To = min(d.From, b.BaseOffset()), max(d.To, b.LastOffset()+1)
		batches, size = append(batches, b), size+len(b)
		return true
	})
	if err != nil {
		return Segment{}, fmt.Errorf("read the log from offset %d: %w", from, err)
	}
	return u.put(ctx, Segment{From: from, To: d.To}, d, batches)
}

// scan passes the batches of the cut to take until it returns false, from the one that has an offset.
func (u *Upload) scan(ctx context.Context, from record.Offset, take func(record.Batch) bool) error {
	replica, last, eraser := u.Cut.View.Replica, u.Cut.View.LastIndex(), erasure.NewEraser(u.Cut.Erasures)
	index, err := u.Logs.Seek(replica, from)
	for ; err == nil && index <= last; err = ctx.Err() {
		entries, err := u.Logs.Entries(replica, index, min(index+readEntries, last+1), readBytes, nil)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if index = e.Through() + 1; e.Type != state.EntryRecords {
				continue
			}
			if e, _, err = eraser.Keep(e); err != nil {
				return err
			}
			for rest := e.Payload(); len(rest) > 0; {
				var b record.Batch
				if b, rest, err = record.Next(rest); err != nil || b.LastOffset() >= from && !take(b) {
					return err
				}
			}
		}
	}
	return err
}

// put names a segment by the hash of its content, and uploads it unless the location has it.
func (u *Upload) put(ctx context.Context, s Segment, d segmentfile.Description, batches [][]byte) (Segment, error) {
	write := func(out io.Writer) error {
		w := segmentfile.NewWriter(out)
		for _, b := range batches {
			if err := w.Append(b); err != nil {
				return err
			}
		}
		footer, err := w.Finish(d)
		if err == nil {
			s.Size = footer.Ref("").Size
		}
		return err
	}
	hash := sha256.New()
	if err := write(hash); err != nil {
		return Segment{}, err
	}
	s.ID = segmentfile.ID(hash.Sum(nil))
	if d.ID = s.ID; u.reusable[s] {
		return s, nil
	}
	if err := u.Transfer.Add(ctx, s.Size); err != nil {
		return Segment{}, err
	}
	return s, u.Store.Put(ctx, s.Ref(u.Partition).Key, write)
}

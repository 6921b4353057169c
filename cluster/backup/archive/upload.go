package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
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

	Suspect    map[string]bool // the keys of stored segments that must not be reused
	SkipDamage bool            // leave holes for damage in the partition, instead of failing

	OnRemoteDamage func(record.Offset) // if set, gets an offset of each unreadable remote segment whose records are released

	reusable map[Segment]bool
	keys     []string        // see pinKeys
	verified segmentfile.Ref // the remote segment that was read during the copy of the one before
	local    bool            // the rest comes from the local log, because a log cannot go back to tiered segments
}

// EmptyLog is a log that has no record, and continues after a cut.
func EmptyLog(cut *partition.Cut) Log {
	l := Log{Start: cut.View.HighWatermark, End: cut.View.HighWatermark}
	for _, e := range cut.View.Epochs {
		l.Epochs = append(l.Epochs, Epoch(e))
	}
	return l
}

// Run blocks until the location has all segments of the log. Errors: fault.CorruptRecord for damage in the partition, and those of
// the stores.
func (u *Upload) Run(ctx context.Context) (_ Log, err error) {
	if u.Store, u.keys, err = pinKeys(u.Store); err != nil {
		return Log{}, err
	}
	u.reusable, u.local = map[Segment]bool{}, false
	for _, s := range u.Stored {
		u.reusable[s] = !u.Full && !u.Suspect[s.Ref(u.Partition).Key]
	}
	l := EmptyLog(u.Cut)
	for l.Start = u.Cut.View.Earliest(); ; {
		err := u.copyLog(ctx, &l)
		switch damage, ok := errors.AsType[*sourceDamage](err); {
		case !ok:
			return l, err
		case u.readsRemote(l.next()) && l.next() >= u.localStart():
			u.local = true
		case !u.SkipDamage || damage.end <= l.next():
			return Log{}, fault.New(fault.CorruptRecord, "%w", err)
		default:
			hole := Segment{From: l.next(), To: damage.end, Lost: fmt.Sprintf("%.500s", MessageOf(err))}
			if hole.Tiered = u.readsRemote(hole.From); hole.Tiered && hole.To > u.localStart() {
				hole.To, u.local = u.localStart(), true
			}
			l.Segments = append(l.Segments, hole)
		}
	}
}

func (u *Upload) readsRemote(from record.Offset) bool {
	return !u.local && !u.Cut.View.Remote.Empty() && from < u.Cut.View.Remote.End()
}

// localStart is the first offset of a tiered partition that is not released.
func (u *Upload) localStart() record.Offset { return max(u.Cut.View.LogStart, u.Cut.View.Remote.Local) }

// next is the first offset that the segments do not cover yet.
func (l *Log) next() record.Offset {
	if len(l.Segments) == 0 {
		return l.Start
	}
	return l.Segments[len(l.Segments)-1].To
}

// copyLog adds the remaining segments.
func (u *Upload) copyLog(ctx context.Context, l *Log) (err error) {
	unchanged := map[record.Offset]Segment{}
	for _, s := range u.Unchanged {
		unchanged[s.From] = s
	}
	from := l.next()
	if remote := u.Cut.View.Remote; u.readsRemote(from) {
		if err := u.copyTiered(ctx, l, remote); err != nil {
			if _, damaged := errors.AsType[*sourceDamage](err); damaged && u.OnRemoteDamage != nil && l.next() < u.localStart() {
				u.OnRemoteDamage(l.next())
			}
			return err
		}
		from = remote.End()
	}
	for b := boundariesOf(u.Stored, l.End); from < l.End; {
		s, stored := u.reuse(unchanged[from])
		if limit := b.limit(from, l.End); !stored || s.To != limit || s.Tiered {
			if s, err = u.copyLocal(ctx, from, limit); err != nil {
				return err
			}
		}
		l.Segments, from = append(l.Segments, s), s.To
	}
	return nil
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
	if errors.Is(err, fault.CorruptRecord) && u.SkipDamage && len(batches) > 0 { // the next call meets the damage
		d.To = record.Batch(batches[len(batches)-1]).LastOffset() + 1
	} else if err != nil {
		return Segment{}, u.locateDamage(ctx, fmt.Errorf("read the log from offset %d: %w", from, err), from)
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
	return u.putFrom(ctx, s, d, func(w *segmentfile.Writer) error {
		for _, b := range batches {
			if err := w.Append(b); err != nil {
				return err
			}
		}
		return nil
	})
}

// putFrom is put for the batches that each call of fill appends.
func (u *Upload) putFrom(ctx context.Context, s Segment, d segmentfile.Description, fill func(*segmentfile.Writer) error) (Segment, error) {
	write := func(out io.Writer) error {
		w := segmentfile.NewWriter(out)
		if err := fill(w); err != nil {
			return err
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
	names, err := encrypted.Conceal(u.Store, hash.Sum(nil))
	if err != nil {
		return Segment{}, err
	}
	for _, name := range names {
		s.ID = segmentfile.ID(name)
		if stored, ok := u.reuse(s); ok {
			return stored, nil
		}
	}
	s.ID = segmentfile.ID(names[0])
	return u.keep(ctx, s, func(as Segment) error {
		d.ID = as.ID
		return u.write(ctx, as.Ref(u.Partition).Key, write)
	})
}

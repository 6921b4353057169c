package archive

import (
	"context"
	"slices"
	"sort"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// A restore reads a segment in large requests. If one fails twice, it reads those chunks one by one, and takes from a damaged
// chunk the batches that can be proven. A batch's own checksum leaves out its offset and leader epoch. So a batch counts only if the
// manifest has its epoch, and consecutive offsets tie it to one end of the chunk, whose offsets are in the footer:
//
//	chunk [10, 60):   10-19  20-29  30-39 (damaged)  40-49  50-59   →   [30, 40) is lost

// requestBytes is the size at which a request takes no further chunk.
const requestBytes = 8 << 20

// Gap is the offsets [From, To) that a restored log lacks. Its field names are wire format.
type Gap struct {
	From record.Offset `json:",omitempty"`
	To   record.Offset `json:",omitempty"`
}

// Gaps are ascending, and do not touch each other.
type Gaps []Gap

// after returns the gaps that end after an offset.
func (g Gaps) after(offset record.Offset) Gaps {
	return g[sort.Search(len(g), func(i int) bool { return g[i].To > offset }):]
}

func (g Gaps) overlap(from, to record.Offset) bool {
	g = g.after(from)
	return len(g) > 0 && g[0].From < to
}

func (g Gaps) cover(from, to record.Offset) bool {
	g = g.after(from)
	return len(g) > 0 && g[0].From <= from && to <= g[0].To
}

// logReader reads one partition of a backup.
type logReader struct {
	Log
	store     objectstore.Store
	transfer  *Transfer
	partition record.TopicPartition
	gaps      Gaps
	buffer    []byte
}

// visitor gets the content of a segment in order. The batches are valid only during the call.
type visitor struct {
	batches func([]byte) error
	lost    func(Gap, error) error
}

// read passes on the batches of a segment outside the planned gaps, also if more is readable by now. Other damage is an error.
func (r *logReader) read(ctx context.Context, s Segment, take func([]byte) error) error {
	if !r.gaps.cover(s.From, s.To) {
		err := r.scan(ctx, s, visitor{
			batches: func(batches []byte) error {
				if !r.gaps.overlap(s.From, s.To) {
					return take(batches)
				}
				kept := batches[:0]
				err := eachBatch(batches, func(b record.Batch) {
					if !r.gaps.overlap(b.BaseOffset(), b.LastOffset()+1) {
						kept = append(kept, b...)
					}
				})
				if err != nil {
					return err
				}
				return take(kept)
			},
			lost: func(g Gap, err error) error {
				if r.gaps.cover(g.From, g.To) {
					return nil
				}
				return err
			},
		})
		if err != nil || !r.gaps.cover(s.To-1, s.To) {
			return err
		}
	}
	// As after compaction, an empty batch leads consumers over a gap at the end.
	var b record.Builder
	if err := b.Append(&record.Record{}); err != nil {
		return err
	}
	empty := record.Batch(record.Batch(b.Frame()).AppendEmptied(nil))
	empty.SetBaseOffset(s.To - 1)
	empty.SetLeaderEpoch(r.epochAt(s.To - 1))
	return take(empty)
}

func eachBatch(batches []byte, take func(record.Batch)) error {
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		take(b)
		batches = rest
	}
	return nil
}

func (r *logReader) open(ctx context.Context, s Segment) (file *segmentfile.Reader, err error) {
	err = r.transfer.confirm(ctx, func() error {
		file, err = segmentfile.Open(ctx, r.store, s.Ref(r.partition))
		return err
	})
	return file, err
}

// scan visits all that is readable of a segment, and all that is not.
func (r *logReader) scan(ctx context.Context, s Segment, v visitor) error {
	if s.Lost != "" {
		return v.lost(Gap{s.From, s.To}, errHole)
	}
	file, err := r.open(ctx, s)
	if unreadable(err) {
		return v.lost(Gap{s.From, s.To}, err)
	}
	for from, to := 0, 0; err == nil && from < len(file.Chunks); from = to {
		for to < len(file.Chunks) && file.Chunks[to].Position-file.Chunks[from].Position < requestBytes {
			to++
		}
		err = r.scanChunks(ctx, s, file, from, to, v)
	}
	return err
}

func (r *logReader) scanChunks(ctx context.Context, s Segment, file *segmentfile.Reader, from, to int, v visitor) error {
	first, last := file.Chunks[from], file.Chunks[to-1]
	size := int(last.Position-first.Position) + last.Size
	r.buffer = slices.Grow(r.buffer[:0], size)[:size]
	var received bool
	err := r.transfer.confirm(ctx, func() error {
		err := r.store.Get(ctx, s.Ref(r.partition).Key, first.Position, r.buffer)
		if received = err == nil; received {
			err = r.transfer.Add(ctx, int64(size))
		}
		for i := from; err == nil && i < to; i++ {
			err = file.VerifyChunk(i, r.buffer[file.Chunks[i].Position-first.Position:][:file.Chunks[i].Size])
		}
		return err
	})
	switch {
	case err == nil:
		return v.batches(r.buffer)
	case !unreadable(err):
		return err
	case to-from > 1:
		for i := from; i < to; i++ {
			if err := r.scanChunks(ctx, s, file, i, i+1, v); err != nil {
				return err
			}
		}
		return nil
	case !received:
		return v.lost(Gap{first.From, first.To}, err)
	}
	head, lost, tail := r.salvage(r.buffer, Gap{first.From, first.To})
	if err := v.batches(head); err != nil {
		return err
	}
	if err := v.lost(lost, err); err != nil {
		return err
	}
	return v.batches(tail)
}

// salvage returns the proven batches at both ends of a damaged chunk, and the offsets between them.
func (l *Log) salvage(chunk []byte, offsets Gap) (head []byte, lost Gap, tail []byte) {
	lost = offsets
	if size, run := l.intactRun(chunk, offsets); size > 0 && run.From == offsets.From {
		head, lost.From = chunk[:size], run.To
	}
	for at := len(head) + 1; at < len(chunk); {
		size, run := l.intactRun(chunk[at:], lost)
		if at+size == len(chunk) && run.To == offsets.To {
			tail, lost.To = chunk[at:], run.From
		}
		at += max(size, 1)
	}
	if lost.From >= lost.To { // no batch explains the chunk's checksum
		return nil, offsets, nil
	}
	return head, lost, tail
}

// intactRun measures the intact batches with consecutive offsets at the start of data.
func (l *Log) intactRun(data []byte, within Gap) (size int, run Gap) {
	for len(data) >= record.HeaderSize {
		base := record.Batch(data).BaseOffset()
		if base < within.From || base >= within.To || size > 0 && base != run.To || record.Batch(data).LeaderEpoch() != l.epochAt(base) {
			break
		}
		b, rest, err := record.Next(data)
		if err != nil || b.Check() != nil {
			break
		}
		if size == 0 {
			run.From = base
		}
		size, run.To, data = size+len(b), b.LastOffset()+1, rest
	}
	return size, run
}

func (l *Log) epochAt(offset record.Offset) record.Epoch {
	later := sort.Search(len(l.Epochs), func(i int) bool { return l.Epochs[i].Start > offset })
	return l.Epochs[max(later-1, 0)].Epoch
}

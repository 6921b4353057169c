package host

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// GapWatch lets an application find out whether compaction, retention or a trim has removed records of its inputs before it read them.
type GapWatch struct {
	Topics []string
	// Check must not block. The task gets the fetched records after done, and fetches them again after a retryable error.
	Check func(g Gap, done func(error))
	// Trimmed is the same for a partition that starts after the task's position. The task skips to that start after done. It is
	// also called for an empty batch after offset 0, where the start may be 0. It may be nil.
	Trimmed func(p Partition, done func(error))
}

// Gap describes a fetch that lacks records, or begins at offset 0.
type Gap struct {
	Partition
	From       record.Offset // of the fetch
	At         record.Offset // no record is missing from From up to here; -1: none at all
	Tombstones record.Offset // below it, compaction may have removed tombstones
}

type gapWatchKey struct{}

// WithGapWatch returns a context for Run.
func WithGapWatch(ctx context.Context, w GapWatch) context.Context {
	return context.WithValue(ctx, gapWatchKey{}, w)
}

func gapWatchOf(ctx context.Context) GapWatch {
	w, _ := ctx.Value(gapWatchKey{}).(GapWatch)
	return w
}

// checkGap passes the response to a fetch on to checkTruncation, after the GapWatch has seen it.
func (p *taskPorts) checkGap(f task.Fetch, got task.Fetched, done func(task.Fetched)) {
	w, g := gapWatchOf(p.ctx), Gap{Partition: Partition{f.Topic, f.Partition}, From: f.From}
	if w.Trimmed != nil && fault.CodeOf(got.Err) == fault.OffsetOutOfRange && slices.Contains(w.Topics, f.Topic) {
		p.reportTrim(w, g, func(err error) {
			got.Err = first(err, got.Err)
			p.checkTruncation(f, got, done)
		})
		return
	}
	watched := got.Err == nil && len(got.Batches) > 0 && slices.Contains(w.Topics, f.Topic)
	if watched {
		g.At = FirstGap(f.From, got.Batches)
	}
	if !watched || g.At < 0 && f.From > 0 {
		p.checkTruncation(f, got, done)
		return
	}
	proceed := func(err error) {
		checked := got
		checked.Err = err
		p.checkTruncation(f, checked, done)
	}
	p.reportGap(w, g, func(err error) {
		// The empty batch of a mirror's first copy leads a task from offset 0 to a later start without an error.
		if err == nil && g.At == 0 && w.Trimmed != nil && record.Batch(got.Batches[0]).Count() == 0 {
			w.Trimmed(g.Partition, proceed)
			return
		}
		proceed(err)
	})
}

func (p *taskPorts) reportTrim(w GapWatch, g Gap, done func(error)) {
	p.port.Bounds(p.who, []Partition{g.Partition}, p.deadline(), func(all []Bounds) {
		if b := all[0]; b.Err != nil || g.From >= b.Start {
			done(b.Err)
		} else {
			w.Trimmed(g.Partition, done)
		}
	})
}

func (p *taskPorts) reportGap(w GapWatch, g Gap, done func(error)) {
	p.port.Fence(p.who, Fence{Partition: g.Partition, OnlyLook: true}, p.deadline(), func(is Fenced) {
		if is.Err != nil && g.At >= 0 {
			done(is.Err)
		} else if g.Tombstones = is.Tombstones; is.Err != nil || is.Tombstones <= is.Start {
			done(nil)
		} else {
			w.Check(g, done)
		}
	})
}

// FirstGap returns Gap.At. An aborted batch also comes without records, but compaction leaves no committed batch transactional.
func FirstGap(from record.Offset, chunks [][]byte) record.Offset {
	for _, chunk := range chunks {
		for len(chunk) > 0 {
			b, rest, err := record.Next(chunk)
			if err != nil { // the task reports it
				return -1
			}
			if b.BaseOffset() > from || b.LastOffset() >= from && !b.Transactional() && b.Count() <= b.LastOffsetDelta() {
				return from
			}
			chunk, from = rest, max(from, b.LastOffset()+1)
		}
	}
	return -1
}

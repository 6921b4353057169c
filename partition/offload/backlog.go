package offload

import (
	"context"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// backlog is the size and the age of what is not uploaded. It follows the view's byte counter, so an idle partition costs no read.
// Only the part from before the measurement is an estimate.
type backlog struct {
	from     record.Offset // it is valid while the list ends here
	oldestMs int64         // 0 if it is not known

	mark            record.Offset // the high watermark at the measurement
	likely, atLeast int64         // bytes before mark
	accounted       int64         // the part of View.Committed that is before mark, or uploaded
}

func (b *backlog) estimate(v *segment.View) int64 { return b.likely + v.Committed - b.accounted }

// lowerBound is for retention by size, which must not delete too much.
func (b *backlog) lowerBound(v *segment.View) int64 {
	if b.from != v.Remote.End() {
		return 0
	}
	return b.atLeast + v.Committed - b.accounted
}

// subtract accounts for an uploaded batch.
func (b *backlog) subtract(batch record.Batch) {
	if size := int64(len(batch)); batch.BaseOffset() >= b.mark {
		b.accounted += size
	} else {
		b.likely, b.atLeast = max(b.likely-size, 0), max(b.atLeast-size, 0)
	}
}

// advance ends an upload from the view v.
func (b *backlog) advance(v *segment.View, to record.Offset) {
	if b.from, b.oldestMs = to, 0; to >= b.mark {
		b.likely, b.atLeast = 0, 0
	}
	if to >= v.HighWatermark { // erasures have made some batches smaller than they were counted
		b.accounted = v.Committed
	}
}

func (t *Task) measureDue() bool {
	return t.enabled() && (t.backlog.from != t.list.End() || t.backlog.oldestMs == 0 && t.View.HighWatermark > t.list.End())
}

func (t *Task) measure(context.Context) error {
	v, b := t.View, t.backlog
	stale := b.from != t.list.End()
	if stale {
		b = backlog{from: t.list.End(), mark: v.HighWatermark, accounted: v.Committed}
	}
	if v.HighWatermark > b.from {
		first, err := t.entryAt(b.from)
		if err == nil && stale {
			b.likely, b.atLeast, err = t.bytesFrom(first.Index)
		}
		if err != nil {
			return err
		}
		b.oldestMs = max(first.AppendTimeMs, 1)
	}
	t.backlog = b
	return nil
}

// bytesFrom returns the size of the view's entries from an index on. It interpolates within a span.
func (t *Task) bytesFrom(index uint64) (likely, atLeast int64, err error) {
	spans, err := t.p.Log.Spans(t.View.Replica, nil)
	for _, s := range spans {
		switch first, last := max(s.First, index), min(s.Last, t.View.LastIndex()); {
		case first == s.First && last == s.Last:
			likely, atLeast = likely+s.Bytes, atLeast+s.Bytes
		case first <= last:
			likely += int64(float64(s.Bytes) * float64(last-first+1) / float64(s.Last-s.First+1))
		}
	}
	return likely, atLeast, err
}

package reverse

// A log that has lost its end, or was recreated, can grow to the cut again. Both do away with a suffix, so the newest record before
// the cut decides, however many markers follow it. If the copy no longer has that record, the header of its batch may still be here.
// If that is gone too, its stored digest decides; see seal.go. Topic IDs, leader epochs and timestamps do not: a lone broker can lose
// its end without a new epoch, and producers choose their timestamps.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Likeness is the result of comparing both logs before the cut. The zero value means that the old log is still the copied one.
type Likeness struct {
	Differs  bool
	Unproven bool // the old log has a record, and nothing tells whether that is the copied one
	At       record.Offset
}

// CompareAtCut compares the end of what was copied of a promoted topic. The old log must reach the cut. What retention has deleted there is
// no difference, and a fresh cut is not read.
func CompareAtCut(ctx context.Context, env *site.Env, t mirror.Topic, n record.Partition, there site.Offsets) (Likeness, error) {
	if int(n) >= len(t.Promotion.Cut) || t.Promotion.Cut[n] <= there.Start || env.Task.Now().Sub(t.Promotion.Time) <= freshCut {
		return Likeness{}, nil
	}
	p, last := partition{Partition: t.Partition(int(n)), topic: t}, t.Promotion.Cut[n]-1
	here, err := p.readHere(ctx, env, last)
	if err != nil {
		return Likeness{}, err
	}
	original, err := p.readThere(ctx, env, last)
	if err != nil {
		return Likeness{}, err
	}
	newest, err := newestIn(original, last, last+1)
	if err != nil {
		return Likeness{}, err
	}
	if newest == nil {
		if lost, err := isLostThere(last, here, original); err != nil || lost && !t.Compacted {
			return Likeness{Differs: lost, At: last}, err
		}
		if newest, err = p.newestThere(ctx, env, there.Start, last); err != nil || newest == nil {
			return Likeness{}, err
		}
		if here, err = p.readHere(ctx, env, newest.Offset); err != nil {
			return Likeness{}, err
		}
	}
	l, err := likeness(newest, here, t.Compacted)
	if err != nil || !l.Unproven {
		return l, err
	}
	sealed, err := isSealed(ctx, env, t, n, newest.Record)
	if sealed {
		return Likeness{}, nil
	}
	return l, err
}

// located is a record with its batch.
type located struct {
	record.Record
	in record.Batch
}

// readHere returns the batch that has or had an offset, or nil. It may have no records.
func (p *partition) readHere(ctx context.Context, env *site.Env, offset record.Offset) (record.Batch, error) {
	read := env.Target.Logs.Read(ctx, []mirror.Read{{Partition: p.Partition, From: offset, MaxBytes: 1}}, 1, readWait)[0]
	switch {
	case errors.Is(read.Err, fault.OffsetOutOfRange):
		return nil, nil
	case read.Err != nil:
		return nil, read.Err
	case read.Next <= offset:
		return nil, fmt.Errorf("offset %d cannot be read in this cluster yet", offset)
	}
	return covering(append(read.Batches, read.Emptied), offset), nil
}

// newestThere returns the last committed record in [start, end) of the old log, or nil. It goes back in steps that grow.
func (p *partition) newestThere(ctx context.Context, env *site.Env, start, end record.Offset) (newest *located, _ error) {
	reader := site.NewReader(env.Source, p.Topic)
	for step := record.Offset(1); newest == nil && start < end; end, step = end-step, 4*step {
		for from := max(start, end-step); from < end; {
			reading, cancel := context.WithTimeout(ctx, requestTimeout)
			read := reader.Read(reading, p.Number, from, searchBytes)
			if cancel(); read.Err != nil {
				return nil, read.Err
			} else if read.Next <= from {
				return nil, fmt.Errorf("its offset %d cannot be read yet", from)
			}
			found, err := newestIn(read.Batches, from, end)
			if err != nil {
				return nil, err
			}
			if from = read.Next; found != nil {
				newest = found
			}
		}
	}
	return newest, nil
}

// covering returns nil if no batch spans the offset. The batches may be nil.
func covering(batches []record.Batch, offset record.Offset) record.Batch {
	for _, b := range batches {
		if b != nil && b.BaseOffset() <= offset && offset <= b.LastOffset() {
			return b
		}
	}
	return nil
}

// newestIn returns the last record in [from, to), or nil. The batches may be nil.
func newestIn(batches []record.Batch, from, to record.Offset) (newest *located, _ error) {
	for _, b := range slices.Backward(batches) {
		if b == nil || b.BaseOffset() >= to {
			continue
		}
		for r, err := range b.Records(0) {
			if err != nil {
				return nil, err
			}
			if from <= r.Offset && r.Offset < to {
				newest = &located{r, b}
			}
		}
		if newest != nil {
			break
		}
	}
	return newest, nil
}

// isLostThere takes an offset at which the old log has no record. It reports whether the copy has one that has not been erased there.
func isLostThere(offset record.Offset, here record.Batch, there []record.Batch) (bool, error) {
	copied, err := newestIn([]record.Batch{here}, offset, offset+1)
	header := covering(there, offset)
	return copied != nil && (header == nil || !site.SameHeader(here, header)), err
}

// likeness compares a record of the old log with the batch here that spans its offset, which may be nil.
func likeness(original *located, here record.Batch, compacted bool) (Likeness, error) {
	differs := Likeness{Differs: true, At: original.Offset}
	switch copied, err := newestIn([]record.Batch{here}, original.Offset, original.Offset+1); {
	case err != nil:
		return Likeness{}, err
	case copied != nil && !isSame(copied.Record, original.Record):
		return differs, nil
	case copied != nil, site.SameHeader(here, original.in):
		return Likeness{}, nil
	case here != nil && original.TimestampMs != record.NoTimestamp && (!compacted || here.MaxTimestampMs() == record.NoTimestamp):
		return differs, nil // it is another batch, or stands for a marker
	}
	return Likeness{Unproven: true, At: original.Offset}, nil
}

// isSame accepts a tombstone for a value, because that is what an erasure leaves in a compacted topic.
func isSame(a, b record.Record) bool {
	mayBeErased := a.Value == nil || b.Value == nil
	return a.TimestampMs == b.TimestampMs && bytes.Equal(a.Key, b.Key) && (mayBeErased || bytes.Equal(a.Value, b.Value))
}

package atomicwrite

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// sampledOffsets is how many offsets at each end of a partition show its partitioner.
	sampledOffsets = 64
	// HasOtherPartitioner spends at most sampleTimeout on a topic in each sampleInterval.
	sampleTimeout  = time.Second
	sampleInterval = time.Minute
)

// ErrOtherPartitioner means that a topic has a key in another partition than Kafka's Java client would choose.
var ErrOtherPartitioner = errors.New("its topic is written with another partitioner than murmur2")

type sample struct {
	id    record.TopicID
	at    time.Time
	other bool
}

// HasOtherPartitioner is a cached CheckPartitioner. It is false while a partition is unavailable.
func (w *Writer) HasOtherPartitioner(ctx context.Context, topic broker.Topic) bool {
	stored, _ := w.sampled.Load(topic.Name)
	if s, found := stored.(sample); found && s.id == topic.ID && time.Since(s.at) < sampleInterval {
		return s.other
	}
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	other := errors.Is(w.CheckPartitioner(ctx, topic), ErrOtherPartitioner)
	w.sampled.Store(topic.Name, sample{topic.ID, time.Now(), other})
	return other
}

// CheckPartitioner looks at the oldest and the newest records of each partition. Error: ErrOtherPartitioner.
func (w *Writer) CheckPartitioner(ctx context.Context, topic broker.Topic) error {
	ends, err := w.ends(ctx, topic, false)
	if err != nil {
		return err
	}
	queries := make([]broker.OffsetQuery, len(ends))
	for p := range queries {
		queries[p] = offsetQuery(topic, p, false)
		queries[p].TimestampMs = broker.TimestampEarliest
	}
	starts, err := w.listOffsets(ctx, queries...)
	for p := 0; p < len(ends) && err == nil; p++ {
		for _, from := range slices.Compact([]record.Offset{starts[p], max(starts[p], ends[p]-sampledOffsets)}) {
			t := tail{Writer: w, topic: topic, partition: record.Partition(p), next: from}
			if from < ends[p] && err == nil {
				err = retry(ctx, func(time.Time) error { return t.fetch(ctx, min(from+sampledOffsets, ends[p]), t.checkPlaces) })
			}
		}
	}
	return asConflict(err)
}

func (t *tail) checkPlaces(b record.Batch) error {
	if b.Control() || b.Count() == 0 {
		return nil
	}
	for r, err := range b.Records(maxInflatedBytes) {
		if err != nil {
			return nil // a reader of the table reports it
		}
		placed := r.Key == nil || r.Value == nil || record.PartitionFor(r.Key, len(t.topic.Partitions)) == t.partition
		for _, count := range t.topic.GrownFrom {
			placed = placed || count > 0 && record.PartitionFor(r.Key, int(count)) == t.partition
		}
		if !placed {
			return ErrOtherPartitioner
		}
	}
	return nil
}

package atomicwrite

import (
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	maxBatchBytes = 1 << 20
	// These bound what a batch, a record and a header take beside their contents.
	batchOverheadBytes  = 64
	recordOverheadBytes = 32
	headerOverheadBytes = 10
)

type batch struct {
	partition record.Partition
	frame     []byte
	count     int
}

// batcher puts records into batches that their topic accepts.
type batcher struct {
	partitions, limit int
	sticky            record.Partition // for AnyPartition

	open   map[record.Partition]*record.Builder
	closed map[record.Partition][]batch
	bytes  int
}

func newBatcher(topic broker.Topic) *batcher {
	b := &batcher{partitions: len(topic.Partitions), limit: min(maxBatchBytes, topic.Config.MaxMessageBytes) - batchOverheadBytes}
	b.reset()
	return b
}

func (b *batcher) reset() {
	b.open, b.closed, b.bytes = map[record.Partition]*record.Builder{}, map[record.Partition][]batch{}, 0
	b.sticky = record.Partition(rand.IntN(b.partitions))
}

// Bytes is a little more than a record takes in a batch.
func (r *Record) Bytes() int {
	bytes := recordOverheadBytes + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		bytes += headerOverheadBytes + len(h.Key) + len(h.Value)
	}
	return bytes
}

// add copies a record.
func (b *batcher) add(r *Record) error {
	p, bytes := r.Partition, r.Bytes()
	if p == AnyPartition {
		p = b.sticky
	}
	if open := b.open[p]; open != nil && open.Size()+bytes > b.limit {
		if err := b.close(p); err != nil {
			return err
		}
	}
	if b.open[p] == nil {
		b.open[p] = &record.Builder{}
		b.open[p].Reset()
	}
	b.bytes += bytes
	return b.open[p].Append(&r.Record)
}

func (b *batcher) close(p record.Partition) error {
	count := b.open[p].Count()
	frame, err := b.open[p].Build(broker.FrameRoom, record.CodecNone)
	b.closed[p] = append(b.closed[p], batch{p, frame, count})
	delete(b.open, p)
	return err
}

// drain returns the batches of each partition that has any, in ascending order of the partitions.
func (b *batcher) drain() (all [][]batch, err error) {
	for p := range b.open {
		if err := b.close(p); err != nil {
			return nil, err
		}
	}
	for _, p := range slices.Sorted(maps.Keys(b.closed)) {
		all = append(all, b.closed[p])
	}
	b.reset()
	return all, nil
}

// kindFor returns the kind of producer for all batches of a statement.
func kindFor(all [][]batch, bytes int) producerKind {
	switch {
	case len(all) == 1 && len(all[0]) == 1:
		return idempotent
	case bytes <= waveBytes:
		return brief
	}
	return lengthy
}

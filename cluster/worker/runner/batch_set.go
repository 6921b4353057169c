package runner

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

const (
	// batchBytes is the size of a batch, unless a record is larger or the topic takes less.
	batchBytes = 1 << 20
	// batchSetBytes is the size at which a batchSet is full, unless memory is short. It keeps buffers of up to twice that size for reuse.
	batchSetBytes = 2 << 20
	// moveBytes is the size that a source offset counts for in a batchSet.
	moveBytes = 128
	// minBufferBytes is the size of a fetch or a batchSet on a node whose share for connectors is full.
	minBufferBytes = 64 << 10
)

// bufferBytes is the size of each of a task's two buffers, if it may hold most bytes. A task never waits for memory: a sink whose
// target is down keeps its records for long, and must not stop the others.
func bufferBytes(most int64, usual int) int {
	return int(min(int64(usual), max(most/2, minBufferBytes)))
}

// batchSet holds batches that are written together. One goroutine at a time owns it.
type batchSet struct {
	byPartition []*partitionBatches
	index       map[partitionKey]*partitionBatches
	last        *partitionBatches
	bytes       int
	moves       origin.Moves
	counts      counts // published once it is durable
	spare       []*batch
	limit       int // the size at which it is full; 0 means batchSetBytes

	checkpoint *capturestate.Checkpoint // holds once it is durable
	omissions  []connect.Position       // stored before the records
}

type partitionKey struct {
	topic     record.TopicID
	partition record.Partition
}

// partitionBatches holds the batches for one partition, in order.
type partitionBatches struct {
	topic     *placement.Topic
	partition record.Partition
	batches   []*batch
	sequence  record.Sequence // of the next batch that is sent
}

func (n *partitionBatches) records() (sum int64) {
	for _, b := range n.batches {
		sum += int64(b.Count())
	}
	return sum
}

type batch struct {
	record.Builder
	most     int           // the largest size that it has had
	base     record.Offset // set once it is durable; -1 for a duplicate whose offset is no longer known
	followed []followed
}

// followed is a record whose offset will be reported to a connect.Follower.
type followed struct {
	position connect.Position
	index    int
}

func (l *batchSet) empty() bool {
	return len(l.byPartition) == 0 && l.moves.Len() == 0 && l.checkpoint == nil
}

func (l *batchSet) full() bool {
	return l.bytes+moveBytes*l.moves.Len() >= cmp.Or(l.limit, batchSetBytes)
}

// add copies a record into the set and returns its batch. size is its record.RecordSize, which the topic must accept.
func (l *batchSet) add(t *placement.Topic, p record.Partition, r *record.Record, size int) (*batch, error) {
	n := l.last
	if n == nil || n.topic != t || n.partition != p {
		n = l.index[partitionKey{t.ID, p}]
		if n == nil {
			if l.index == nil {
				l.index = map[partitionKey]*partitionBatches{}
			}
			n = &partitionBatches{topic: t, partition: p}
			l.index[partitionKey{t.ID, p}], l.byPartition = n, append(l.byPartition, n)
		}
		l.last = n
	}
	if len(n.batches) == 0 || n.batches[len(n.batches)-1].Size()+size > min(batchBytes, t.Config.MaxMessageBytes) {
		n.batches = append(n.batches, l.newBatch())
	}
	b := n.batches[len(n.batches)-1]
	l.bytes += size
	return b, b.Append(r)
}

func (l *batchSet) newBatch() *batch {
	if len(l.spare) == 0 {
		return &batch{}
	}
	b := l.spare[len(l.spare)-1]
	l.spare[len(l.spare)-1], l.spare = nil, l.spare[:len(l.spare)-1]
	return b
}

// reset empties the set.
func (l *batchSet) reset() {
	kept := 0
	for _, b := range l.spare {
		kept += b.most
	}
	for _, n := range l.byPartition {
		for _, b := range n.batches {
			b.most = max(b.most, b.Size())
			if kept+b.most <= 2*cmp.Or(l.limit, batchSetBytes) {
				b.Reset()
				kept, b.followed, l.spare = kept+b.most, nil, append(l.spare, b)
			}
		}
	}
	clear(l.index)
	*l = batchSet{index: l.index, spare: l.spare, limit: l.limit}
}

// footprint is the memory of the records and of the buffers for reuse.
func (l *batchSet) footprint() int64 {
	n := l.bytes + moveBytes*l.moves.Len()
	for _, b := range l.spare {
		n += b.most
	}
	return int64(n)
}

// sender writes batch sets. With an idempotent producer, a batch is written once however often it is sent, and never after the
// producer is fenced.
type sender struct {
	*taskEnv
	as   origin.Attempt
	next map[partitionKey]record.Sequence // nil without a producer
}

// send returns when the whole set is durable. After an error, a sender with a producer must not be used again.
func (s *sender) send(ctx context.Context, l *batchSet) error {
	for _, n := range l.byPartition {
		n.sequence = s.next[partitionKey{n.topic.ID, n.partition}]
	}
	err := each(len(l.byPartition), func(i int) error {
		for _, b := range l.byPartition[i].batches {
			if err := s.sendBatch(ctx, l.byPartition[i], b); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, n := range l.byPartition {
		if s.next != nil {
			s.next[partitionKey{n.topic.ID, n.partition}] = n.sequence
		}
		if n.topic.Name != PositionsTopic(s.name) {
			s.Progress.used(n.topic.Name, moved{written: n.records()})
		}
	}
	s.publish(&l.counts)
	return nil
}

func (s *sender) sendBatch(ctx context.Context, n *partitionBatches, b *batch) (err error) {
	b.base, err = request(ctx, s.taskEnv, func(deadline time.Time, done func(record.Offset, error)) {
		if s.next != nil {
			b.Stamp(s.as.Producer, s.as.Epoch, n.sequence)
		}
		frame, err := b.Build(broker.FrameRoom, record.CodecNone) // a copy, since the leader writes into what it is given
		if err != nil {
			done(-1, err)
			return
		}
		t := n.topic
		p := broker.Produce{Who: s.who, Topic: t.Name, TopicID: t.ID, Partition: n.partition, Acks: -1, Frame: frame, Deadline: deadline}
		s.Port.Produce(p, func(a broker.Produced) { done(a.Base, s.unlessGone(t, a.Err)) })
	})
	switch code := fault.CodeOf(err); {
	case code == fault.UnknownProducer && n.sequence != 0: // the partition has expired the idle producer
		n.sequence = 0
		return s.sendBatch(ctx, n, b)
	case code == fault.InvalidProducerEpoch:
		return fmt.Errorf("%w: %w", ErrFenced, err)
	case code == fault.DuplicateSequence:
		b.base = -1
	case err != nil:
		return fmt.Errorf("write to %s/%d: %w", n.topic.Name, n.partition, err)
	}
	n.sequence = n.sequence.Plus(int32(b.Count()))
	return nil
}

// sendRows writes rows to the offsets topic, in order.
func (s *sender) sendRows(ctx context.Context, t *placement.Topic, rows []origin.Row) error {
	var l batchSet
	nowMs := s.Task.Now().UnixMilli()
	for _, row := range rows {
		r := record.Record{TimestampMs: nowMs, Key: row.Key, Value: row.Value}
		size := record.RecordSize(&r)
		if now, ok := s.Port.Table().TopicByID(t.ID); ok && record.HeaderSize+size > now.Config.MaxMessageBytes {
			return connect.Fatal(fmt.Errorf("a source offset of %d bytes is too large for topic %s: raise its max.message.bytes", size, t.Name))
		}
		if _, err := l.add(t, 0, &r, size); err != nil {
			return err
		}
	}
	return s.send(ctx, &l)
}

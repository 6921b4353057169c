package api

import (
	"cmp"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// maxPartitionWriters is how many partitions one request writes to at a time.
	maxPartitionWriters = 64
	// attemptTimeout bounds one attempt to produce a batch, so that there is time for a retry when a leader stops responding.
	attemptTimeout = 10 * time.Second
	// maxIdleProducers bounds the producers that are kept for later requests.
	maxIdleProducers = 1 << 16
)

// producer is an idempotent producer (KIP-98) for one partition, used by one request at a time.
type producer struct {
	id    record.ProducerID
	epoch record.ProducerEpoch
	next  record.Sequence
}

type partitionID struct {
	topic  record.TopicID
	number record.Partition
}

// producers is a pool, so that a partition does not have to keep the state of a new producer id for each request.
type producers struct {
	turn atomic.Uint32 // chooses the partition of records without a key

	mu    sync.Mutex
	idle  map[partitionID][]*producer
	count int
}

// take returns an idle producer, or nil.
func (s *producers) take(at partitionID) *producer {
	s.mu.Lock()
	defer s.mu.Unlock()
	idle := s.idle[at]
	if len(idle) == 0 {
		return nil
	}
	s.idle[at] = idle[:len(idle)-1]
	if len(idle) == 1 {
		delete(s.idle, at)
	}
	s.count--
	return idle[len(idle)-1]
}

// keep returns a producer to the pool. All its batches must have been acknowledged.
func (s *producers) keep(at partitionID, p *producer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle == nil || s.count == maxIdleProducers {
		s.idle, s.count = map[partitionID][]*producer{}, 0
	}
	if p.next < math.MaxInt32-maxRecords {
		s.idle[at] = append(s.idle[at], p)
		s.count++
	}
}

// partitionWriter writes the records of one request to one partition, batch after batch.
type partitionWriter struct {
	call
	topic     broker.Topic
	partition record.Partition
	deadline  time.Time
	records   []int // indexes into the request's records
	producer  *producer
	batch     record.Builder
}

// write returns when every record is acknowledged or has failed. A partition's remaining records fail with its first error.
func (c call) write(t broker.Topic, records []outgoing) (places []written, acknowledged int, _ error) {
	places, deadline := make([]written, len(records)), c.by()
	lanes := map[record.Partition][]int{}
	for i, r := range records {
		lanes[r.partition], places[i] = append(lanes[r.partition], i), written{r.partition, -1}
	}
	var (
		writers  sync.WaitGroup
		count    atomic.Int64
		firstErr atomic.Pointer[error]
	)
	busy := make(chan struct{}, maxPartitionWriters)
	for p, indexes := range lanes {
		busy <- struct{}{}
		writers.Go(func() {
			l := &partitionWriter{call: c, topic: t, partition: p, deadline: deadline, records: indexes}
			if err := l.run(records, places); err != nil {
				firstErr.CompareAndSwap(nil, &err)
			}
			count.Add(int64(len(indexes) - len(l.records)))
			<-busy
		})
	}
	writers.Wait()
	if err := firstErr.Load(); err != nil {
		return places, int(count.Load()), *err
	}
	return places, len(records), nil
}

func (l *partitionWriter) run(all []outgoing, places []written) error {
	at := partitionID{l.topic.ID, l.partition}
	l.producer = l.producers.take(at)
	for len(l.records) > 0 {
		l.batch.Reset()
		for _, i := range l.records {
			r := &all[i].Record
			if l.batch.Count() > 0 && l.batch.Size()+record.RecordSize(r) > min(l.topic.Config.MaxMessageBytes, 1<<20) {
				break
			}
			if err := l.batch.Append(r); err != nil {
				return err
			}
		}
		base, err := l.send()
		if err != nil {
			return err
		}
		for n, i := range l.records[:l.batch.Count()] {
			if base >= 0 {
				places[i].Offset = base + record.Offset(n)
			}
		}
		l.producer.next += record.Sequence(l.batch.Count())
		l.records = l.records[l.batch.Count():]
	}
	l.producers.keep(at, l.producer)
	return nil
}

// send retries the batch until it is acknowledged. The offset is -1 for a duplicate whose offset the partition no longer knows.
func (l *partitionWriter) send() (record.Offset, error) {
	for try := 0; ; try++ {
		base, err := l.sendOnce()
		switch code := fault.CodeOf(err); {
		case err == nil:
			return base, nil
		case code == fault.DuplicateSequence:
			return -1, nil
		case !l.Now().Before(l.deadline):
			return -1, err
		case code == fault.UnknownProducer || code == fault.OutOfOrderSequence:
			l.producer = nil // the partition has forgotten the producer, so it has no copy of this batch
		case !retriable(err):
			return -1, err
		}
		if _, err := l.refresh(l.topic); err != nil {
			return -1, err
		}
		if err := retryBackoff.Wait(l.Context(), try); err != nil {
			return -1, err
		}
	}
}

func (l *partitionWriter) sendOnce() (record.Offset, error) {
	deadline := l.Now().Add(attemptTimeout)
	if l.producer == nil {
		a, err := broker.Await(l.Context(), func(done func(broker.InitedProducer)) {
			l.Port.InitProducer(broker.InitProducer{Who: l.Who, ID: record.NoProducer, Epoch: -1, Deadline: deadline}, done)
		})
		if err = cmp.Or(err, a.Err); err != nil {
			return -1, err
		}
		l.producer = &producer{id: a.ID, epoch: a.Epoch}
	}
	l.batch.Stamp(l.producer.id, l.producer.epoch, l.producer.next)
	frame, err := l.batch.Build(broker.FrameRoom, record.CodecNone)
	if err != nil {
		return -1, err
	}
	a, err := broker.Await(l.Context(), func(done func(broker.Produced)) {
		l.Port.Produce(broker.Produce{
			Who: l.Who, Topic: l.topic.Name, TopicID: l.topic.ID, Partition: l.partition, Acks: -1, Frame: frame, Deadline: deadline,
		}, done)
	})
	return a.Base, cmp.Or(err, a.Err)
}

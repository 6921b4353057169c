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
	// lanesAtOnce is how many partitions one request writes to at a time.
	lanesAtOnce = 64
	// tryPatience bounds one try of a batch, so that there is time for another when a leader has fallen silent.
	tryPatience = 10 * time.Second
	// maxIdleProducers bounds those that are kept for later requests.
	maxIdleProducers = 1 << 16
)

// producer is an idempotent one that writes to one partition, for one request at a time.
type producer struct {
	id    record.ProducerID
	epoch record.ProducerEpoch
	next  record.Sequence
}

type partitionID struct {
	topic  record.TopicID
	number record.Partition
}

// producers are kept between requests, so that a partition does not have to remember a new one for each.
type producers struct {
	turn atomic.Uint32 // chooses the partition of records without a key

	mu    sync.Mutex
	idle  map[partitionID][]*producer
	count int
}

// take returns nil where none is idle.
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

// keep takes one of which all batches were acknowledged.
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

// lane writes the records of one request to one partition, batch after batch.
type lane struct {
	call
	topic     broker.Topic
	partition record.Partition
	deadline  time.Time
	records   []int // indexes among those of the request
	producer  *producer
	batch     record.Builder
}

// write returns when every record has been acknowledged or given up. A partition is given up at its first refusal.
func (c call) write(t broker.Topic, records []outgoing) (places []written, acknowledged int, _ error) {
	places, deadline := make([]written, len(records)), c.by()
	lanes := map[record.Partition][]int{}
	for i, r := range records {
		lanes[r.partition], places[i] = append(lanes[r.partition], i), written{r.partition, -1}
	}
	var (
		writers sync.WaitGroup
		count   atomic.Int64
		refusal atomic.Pointer[error]
	)
	busy := make(chan struct{}, lanesAtOnce)
	for p, indexes := range lanes {
		busy <- struct{}{}
		writers.Go(func() {
			l := &lane{call: c, topic: t, partition: p, deadline: deadline, records: indexes}
			if err := l.run(records, places); err != nil {
				refusal.CompareAndSwap(nil, &err)
			}
			count.Add(int64(len(indexes) - len(l.records)))
			<-busy
		})
	}
	writers.Wait()
	if err := refusal.Load(); err != nil {
		return places, int(count.Load()), *err
	}
	return places, len(records), nil
}

func (l *lane) run(all []outgoing, places []written) error {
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

// send tries the batch until it is acknowledged. The offset is -1 where the partition had it already and has forgotten where.
func (l *lane) send() (record.Offset, error) {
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
			l.producer = nil // the partition has forgotten it, so no try of this batch is there
		case !passing(err):
			return -1, err
		}
		if _, err := l.still(l.topic); err != nil {
			return -1, err
		}
		if err := retryBackoff.Wait(l.Context(), try); err != nil {
			return -1, err
		}
	}
}

func (l *lane) sendOnce() (record.Offset, error) {
	deadline := l.Now().Add(tryPatience)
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

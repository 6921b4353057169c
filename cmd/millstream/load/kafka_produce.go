package load

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// kafkaBatch is a batch on its way.
type kafkaBatch struct {
	client.Outgoing
	done func(client.Produced)
	free func()
}

func (b *kafkaBatch) place() place { return place{b.Topic, b.Partition} }

// place names a partition.
type place struct {
	topic     string
	partition record.Partition
}

func (b *kafkaBatch) refuse(err error) {
	b.done(client.Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: err})
}

// InitProducer gives a producer id.
func (t *kafkaTransport) InitProducer(ctx context.Context) (record.ProducerID, record.ProducerEpoch, error) {
	a, err := t.askAny(ctx, kmsg.NewPtrInitProducerIDRequest())
	if err != nil {
		return 0, 0, err
	}
	given := a.(*kmsg.InitProducerIDResponse)
	return record.ProducerID(given.ProducerID), record.ProducerEpoch(given.ProducerEpoch), refusal(given.ErrorCode, nil)
}

// Produce sends one batch and returns at once.
func (t *kafkaTransport) Produce(b client.Outgoing, done func(client.Produced)) {
	t.ProduceBorrowed(b, done, func() {})
}

// ProduceBorrowed is Produce for a frame that goes back to the client.
func (t *kafkaTransport) ProduceBorrowed(o client.Outgoing, done func(client.Produced), free func()) {
	b := kafkaBatch{o, done, free}
	t.mu.Lock()
	open := t.life.Err() == nil
	if open {
		t.outbox = append(t.outbox, b)
	}
	t.mu.Unlock()
	if !open {
		b.refuse(errClientClosed)
	}
	select {
	case t.posted <- struct{}{}:
	default:
	}
}

// sendBatches empties the outbox until the transport is closed.
func (t *kafkaTransport) sendBatches() {
	for open := true; open; {
		select {
		case <-t.posted:
		case <-t.life.Done():
			open = false
		}
		t.mu.Lock()
		batches := t.outbox
		t.outbox = nil
		t.mu.Unlock()
		for len(batches) > 0 {
			batches = t.sendRound(batches)
		}
	}
}

// sendRound sends the first batch of each partition, in one request for each leader, and returns the others.
func (t *kafkaTransport) sendRound(batches []kafkaBatch) (later []kafkaBatch) {
	ctx, cancel := context.WithDeadline(t.life, firstDeadline(batches))
	defer cancel()
	taken, byLeader := map[place]bool{}, map[string][]kafkaBatch{}
	for _, b := range batches {
		if taken[b.place()] {
			later = append(later, b)
			continue
		}
		taken[b.place()] = true
		if address, err := t.leader(ctx, b.Topic, b.Partition); err != nil {
			b.refuse(err)
		} else {
			byLeader[address] = append(byLeader[address], b)
		}
	}
	for address, together := range byLeader {
		c, err := t.connection(ctx, kafkaLane{address: address})
		if err == nil {
			err = t.sendTogether(c, together)
		}
		for _, b := range together {
			if b.free(); err != nil {
				b.refuse(t.doubt(b.Topic, err))
			}
		}
	}
	return later
}

func firstDeadline(batches []kafkaBatch) time.Time {
	first := batches[0].Deadline
	for i := range batches {
		if batches[i].Deadline.Before(first) {
			first = batches[i].Deadline
		}
	}
	return first
}

// sendTogether writes one request. Unless it returns an error, each batch gets its answer.
func (t *kafkaTransport) sendTogether(c *kafkaConnection, batches []kafkaBatch) error {
	deadline := firstDeadline(batches)
	q := &kmsg.ProduceRequest{Acks: int16(batches[0].Acks), TimeoutMillis: millis(time.Until(deadline))}
	for _, b := range batches {
		i := slices.IndexFunc(q.Topics, func(topic kmsg.ProduceRequestTopic) bool { return topic.Topic == b.Topic })
		if i < 0 {
			i, q.Topics = len(q.Topics), append(q.Topics, kmsg.ProduceRequestTopic{Topic: b.Topic})
		}
		q.Topics[i].Partitions = append(q.Topics[i].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: int32(b.Partition), Records: b.Frame[state.FrameRoom:]})
	}
	if batches[0].Acks != client.AcksNone {
		return c.send(q, deadline, func(a kmsg.Response, err error) { t.produced(batches, a, err) })
	}
	if err := c.send(q, deadline, nil); err != nil {
		return err
	}
	for _, b := range batches {
		b.done(client.Produced{Base: -1, LogStart: -1, AppendTimeMs: -1})
	}
	return nil
}

// produced gives each batch its part of an answer.
func (t *kafkaTransport) produced(batches []kafkaBatch, a kmsg.Response, err error) {
	answers := map[place]*kmsg.ProduceResponseTopicPartition{}
	if err == nil {
		err = errNotAnswered
		for _, topic := range a.(*kmsg.ProduceResponse).Topics {
			for i, p := range topic.Partitions {
				answers[place{topic.Topic, record.Partition(p.Partition)}] = &topic.Partitions[i]
			}
		}
	}
	for _, b := range batches {
		p := answers[b.place()]
		if p == nil {
			b.refuse(t.doubt(b.Topic, err))
			continue
		}
		b.done(client.Produced{
			Base: record.Offset(p.BaseOffset), LogStart: record.Offset(p.LogStartOffset), AppendTimeMs: p.LogAppendTime,
			Err: t.doubt(b.Topic, refusal(p.ErrorCode, p.ErrorMessage)),
		})
	}
}

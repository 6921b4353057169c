package load

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// kafkaReader keeps one fetch under way at each leader, and returns the first that is answered. The next one is sent before that,
// so that the server works while the records are read.
type kafkaReader struct {
	t        *kafkaTransport
	underWay map[string]bool // by address
	answered chan *kafkaFetch
	life     context.Context
	end      context.CancelFunc
}

// kafkaFetch is a request to one leader, and then its answer.
type kafkaFetch struct {
	address string
	asked   []client.FetchPartition
	answer  kmsg.Response
	err     error
}

// OpenReader gives the reader of a consumer.
func (t *kafkaTransport) OpenReader() client.Reader {
	r := &kafkaReader{t: t, underWay: map[string]bool{}, answered: make(chan *kafkaFetch)}
	r.life, r.end = context.WithCancel(t.life)
	return r
}

// Close gives up what is under way.
func (r *kafkaReader) Close() { r.end() }

// Fetch returns what one leader has answered; the partitions of the others come empty.
func (r *kafkaReader) Fetch(ctx context.Context, q client.FetchRequest) (client.FetchResult, error) {
	result := client.FetchResult{Partitions: make([]client.FetchedPartition, len(q.Partitions))}
	byLeader := map[string][]client.FetchPartition{}
	for i, p := range q.Partitions {
		address, err := r.t.leader(ctx, p.Topic, p.Partition)
		if result.Partitions[i].Err = err; err != nil {
			return result, nil
		}
		byLeader[address] = append(byLeader[address], p)
	}
	for address, parts := range byLeader {
		if err := r.start(ctx, address, q, parts); err != nil {
			return result, r.failed(parts, err)
		}
	}
	select {
	case f := <-r.answered:
		delete(r.underWay, f.address)
		if f.err == nil {
			f.err = refusal(f.answer.(*kmsg.FetchResponse).ErrorCode, nil)
		}
		if f.err != nil {
			return result, r.failed(f.asked, f.err)
		}
		ends, ok := r.take(f, q, result)
		if next := slices.Clone(byLeader[f.address]); ok && len(next) > 0 {
			for i, p := range next {
				next[i].From = max(p.From, ends[place{p.Topic, p.Partition}])
			}
			_ = r.start(ctx, f.address, q, next) // the next Fetch tries again, and tells
		}
		return result, nil
	case <-ctx.Done():
		return result, ctx.Err()
	case <-r.life.Done():
		return result, errClientClosed
	}
}

func (r *kafkaReader) failed(parts []client.FetchPartition, err error) error {
	for _, p := range parts {
		err = r.t.doubt(p.Topic, err)
	}
	return err
}

// start sends a fetch to a leader, unless one is under way there.
func (r *kafkaReader) start(ctx context.Context, address string, q client.FetchRequest, parts []client.FetchPartition) error {
	if r.underWay[address] {
		return nil
	}
	c, err := r.t.connection(ctx, kafkaLane{address: address, fetches: true})
	if err != nil {
		return err
	}
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = millis(q.MaxWait), int32(q.MinBytes), int32(q.MaxBytes)
	for _, p := range parts {
		i := slices.IndexFunc(request.Topics, func(topic kmsg.FetchRequestTopic) bool { return topic.Topic == p.Topic })
		if i < 0 {
			i, request.Topics = len(request.Topics), append(request.Topics, kmsg.FetchRequestTopic{Topic: p.Topic})
		}
		one := kmsg.NewFetchRequestTopicPartition()
		one.Partition, one.FetchOffset, one.PartitionMaxBytes = int32(p.Partition), int64(p.From), int32(p.MaxBytes)
		request.Topics[i].Partitions = append(request.Topics[i].Partitions, one)
	}
	err = c.send(request, time.Now().Add(q.MaxWait+kafkaPatience), func(a kmsg.Response, err error) {
		select {
		case r.answered <- &kafkaFetch{address, parts, a, err}:
		case <-r.life.Done():
		}
	})
	r.underWay[address] = err == nil
	return err
}

// take fills in the partitions that f has asked for from where q wants them, and returns where they go on. ok is false where
// a refusal is to be dealt with first.
func (r *kafkaReader) take(f *kafkaFetch, q client.FetchRequest, result client.FetchResult) (ends map[place]record.Offset, ok bool) {
	from, answers := map[place]record.Offset{}, map[place]*kmsg.FetchResponseTopicPartition{}
	for _, p := range f.asked {
		from[place{p.Topic, p.Partition}] = p.From
	}
	for _, topic := range f.answer.(*kmsg.FetchResponse).Topics {
		for i, p := range topic.Partitions {
			answers[place{topic.Topic, record.Partition(p.Partition)}] = &topic.Partitions[i]
		}
	}
	ends, ok = map[place]record.Offset{}, true
	for i, p := range q.Partitions {
		at := place{p.Topic, p.Partition}
		if a := answers[at]; a != nil && from[at] == p.From {
			var batches []byte
			batches, ends[at] = wholeBatches(a.RecordBatches)
			result.Partitions[i] = client.FetchedPartition{
				HighWatermark: record.Offset(a.HighWatermark), LogStart: record.Offset(a.LogStartOffset), Batches: [][]byte{batches},
				Err: r.t.doubt(p.Topic, refusal(a.ErrorCode, nil)),
			}
			ok = ok && a.ErrorCode == 0
		}
	}
	return ends, ok
}

// wholeBatches leaves out the batch that Apache Kafka cuts off at the bound of a fetch. end is the offset behind the last whole one.
func wholeBatches(raw []byte) (whole []byte, end record.Offset) {
	for rest := raw; ; {
		b, behind, err := record.Next(rest)
		if err != nil {
			return raw[:len(raw)-len(rest)], end
		}
		rest, end = behind, b.LastOffset()+1
	}
}

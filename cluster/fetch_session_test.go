//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/kafka"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

const restingPartitions = 100

// askedPort counts the partitions that fetches name.
type askedPort struct {
	broker.Port
	named atomic.Int64
}

func (p *askedPort) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	p.named.Add(int64(len(f.Partitions)))
	return p.Port.Fetch(f, done)
}

// restingSession is a Kafka reader of all partitions of topic "t", which keeps its session by hand.
type restingSession struct {
	m         *Member
	port      *askedPort
	c         *kgo.Client
	id, epoch int32
	next      [restingPartitions]int64
	moved     []int32
}

func newRestingSession(t *testing.T) *restingSession {
	m, _, end := portsOn(t)
	t.Cleanup(end)
	_, err1 := m.Client().CreateTopic(t.Context(), client.NewTopic{Name: "t", Partitions: restingPartitions})
	l, err2 := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	s := &restingSession{m: m, port: &askedPort{Port: m.broker}}
	served := make(chan error, 1)
	go func() { served <- kafka.Serve(t.Context(), l, s.port, kafka.Options{}) }()
	t.Cleanup(func() {
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	if s.c, err1 = kgo.NewClient(kgo.SeedBrokers(l.Addr().String())); err1 != nil {
		t.Fatal(err1)
	}
	t.Cleanup(s.c.Close)
	for p := range int32(restingPartitions) {
		s.moved = append(s.moved, p)
	}
	s.poll(t, 0)
	return s
}

// poll waits for so many bytes, for longer than the test does, and returns the records and the errors of the response.
func (s *restingSession) poll(t *testing.T, minBytes int32, forgotten ...int32) (records, refusals int) {
	t.Helper()
	req := kmsg.NewPtrFetchRequest()
	req.SessionID, req.SessionEpoch, req.MinBytes, req.MaxBytes, req.MaxWaitMillis = s.id, s.epoch, minBytes, 1<<20, 600_000
	topic := kmsg.FetchRequestTopic{TopicID: s.m.table.Load().Topics["t"].ID}
	for _, p := range s.moved {
		one := kmsg.NewFetchRequestTopicPartition()
		one.Partition, one.FetchOffset, one.PartitionMaxBytes = p, s.next[p], 1<<20
		topic.Partitions = append(topic.Partitions, one)
	}
	req.Topics = append(req.Topics, topic)
	req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{TopicID: topic.TopicID, Partitions: forgotten}}
	ctx, cancel := context.WithTimeout(t.Context(), groupLimit)
	defer cancel()
	resp, err := req.RequestWith(ctx, s.c.SeedBrokers()[0])
	if err != nil || resp.ErrorCode != 0 || resp.SessionID == 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
	s.id, s.epoch, s.moved = resp.SessionID, s.epoch+1, nil
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != fault.None.Kafka() {
				refusals++
			}
			for rest := p.RecordBatches; len(rest) > 0; {
				var b record.Batch
				if b, rest, err = record.Next(rest); err != nil || int64(b.BaseOffset()) != s.next[p.Partition] {
					t.Fatalf("partition %d at offset %d: %v, %v", p.Partition, s.next[p.Partition], b, err)
				}
				s.next[p.Partition], records = int64(b.LastOffset())+1, records+int(b.Count())
				s.moved = append(s.moved, p.Partition)
			}
		}
	}
	return records, refusals
}

func (s *restingSession) put(t *testing.T, p int, bytes int) {
	var b record.Builder
	b.Reserve(state.FrameRoom)
	_ = b.Append(&record.Record{TimestampMs: time.Now().UnixMilli(), Value: make([]byte, bytes)})
	a, err := broker.Await(t.Context(), func(done func(broker.Produced)) {
		s.m.broker.Produce(broker.Produce{
			Topic: "t", Partition: record.Partition(p), Acks: -1, Frame: b.Frame(), Deadline: time.Now().Add(groupLimit),
		}, done)
	})
	if err = errors.Join(err, a.Err); err != nil {
		t.Error(err)
	}
}

// Goal: a record to a reader with a session makes the node check a few partitions, not all (KIP-227); MinBytes holds across idle
// partitions; and the remaining ones become idle again when one is forgotten. Method: count what the listener asks the port for.
func TestSessionLooksAtWhatHasChanged(t *testing.T) {
	s := newRestingSession(t)
	var writer sync.WaitGroup
	defer writer.Wait()
	few := func() {
		t.Helper()
		const rounds = 20
		before := s.port.named.Load()
		for i := range rounds {
			writer.Go(func() { s.put(t, 1+i*37%(restingPartitions-1), 10) })
			if n, _ := s.poll(t, 1); n != 1 {
				t.Fatalf("%d records in the place of one", n)
			}
		}
		if n := s.port.named.Load() - before; n > 10*rounds {
			t.Errorf("%d partitions were looked at for %d records", n, rounds)
		}
	}
	few()
	writer.Go(func() {
		for p := range 5 {
			s.put(t, 10+p, 1000)
		}
	})
	if n, _ := s.poll(t, 5000); n != 5 {
		t.Errorf("%d records, and it takes 5 to be enough", n)
	}
	s.poll(t, 0, 0)
	s.put(t, 0, 10)
	few()
}

// Goal: no record is missed while partitions become idle and active. Method: random writers, and a reader whose polls never time
// out.
func TestSessionMissesNothing(t *testing.T) {
	const writers, each = 8, 60
	s := newRestingSession(t)
	var all sync.WaitGroup
	defer all.Wait()
	for w := range uint64(writers) {
		all.Go(func() {
			random := rand.New(rand.NewPCG(w, 1))
			for range each {
				s.put(t, random.IntN(restingPartitions), 10)
			}
		})
	}
	for got := 0; got < writers*each; {
		n, refusals := s.poll(t, 1)
		got += n
		if n == 0 || refusals > 0 {
			t.Fatalf("after %d records: %d more and %d refusals", got, n, refusals)
		}
	}
}

package grpc

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/cluster/broker"
	engine "github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// The held port has every queue, and each always has a record whose header has a name that is no UTF-8.

func (p *heldPort) DescribeQueues(_ broker.At, _ stream.DescribeQueues, done func(stream.Queues, error)) {
	done(stream.Queues{Queues: []engine.Description{{Oldest: []engine.Out{{Holder: "\xff"}}}}}, nil)
}

func (p *heldPort) PutQueue(_ broker.At, _ stream.PutQueue, done func(stream.Put, error)) {
	done(stream.Put{}, nil)
}

func (p *heldPort) ResetQueue(_ broker.At, _ stream.ResetQueue, done func(engine.Description, error)) {
	done(engine.Description{}, nil)
}

func (p *heldPort) Take(_ broker.At, _ stream.Take, done func(broker.Taken, error)) (cancel func()) {
	done(broker.Taken{
		Taken:   stream.Taken{Deliveries: []engine.Delivery{{Count: 1}}},
		Records: []record.Record{{Headers: []record.Header{{Key: "a\xff"}}}},
	}, nil)
	return func() {}
}

func (p *heldPort) Settle(_ broker.At, _ stream.Settle, done func(stream.Done, error)) {
	done(stream.Done{}, nil)
}

// Goal: bytes that protobuf takes for no text cost no response, and numbers that name nothing are rejected, not taken for others.
// Method: calls that the Go client never makes.
func TestQueueCalls(t *testing.T) {
	s := serve(t, newHeldPort(), Options{})
	c := apiv1.NewQueueClient(s.conn)
	taken, err := c.Take(s.ctx, &apiv1.TakeRequest{Topic: "t", Name: "q"})
	if err != nil || taken.Records[0].Record.Headers[0].Key != "a\uFFFD" {
		t.Errorf("taken: %v, %v", taken, err)
	}
	if _, err := c.DescribeQueue(s.ctx, &apiv1.DescribeQueueRequest{Topic: "t", Name: "q"}); err != nil {
		t.Error(err)
	}
	refused := func(_ any, err error) {
		t.Helper()
		if status.Code(err) != codes.InvalidArgument {
			t.Errorf("got %v, want a refusal", err)
		}
	}
	for _, outcome := range []apiv1.QueueOutcome{0, 6, 257, -255} {
		refused(c.Settle(s.ctx, &apiv1.SettleRequest{Topic: "t", Name: "q", Settlements: []*apiv1.QueueSettlement{{Outcome: outcome}}}))
	}
	refused(c.Settle(s.ctx, &apiv1.SettleRequest{Topic: "t", Name: "q", TopicId: []byte{1}}))
	refused(c.PutQueue(s.ctx, &apiv1.PutQueueRequest{Topic: "t", Name: "q", Mode: 256}))
	refused(c.ResetQueue(s.ctx, &apiv1.ResetQueueRequest{Topic: "t", Name: "q", Partitions: []*apiv1.QueueReset{{Offset: proto.Int64(-1)}}}))
}

// Goal: a condition is never passed over. Method: requests that are not whole; and a whole one without the field that a node of
// an earlier build does not know, whose error the Go client knows by its words.
func TestConditionIsNotIgnored(t *testing.T) {
	port := newHeldPort()
	port.answer()
	s := serve(t, port, Options{})
	one := []*apiv1.Record{{}}
	for says, r := range map[string]*apiv1.PublishRequest{
		"holds no records":   {Topic: "t", Partition: proto.Int32(0)},
		"needs a partition":  {Topic: "t", Conditional: &apiv1.ConditionalRecords{Records: one}},
		"all records beside": {Topic: "t", Partition: proto.Int32(0), Records: one, Conditional: &apiv1.ConditionalRecords{Records: one}},
	} {
		if _, err := apiv1.NewRecordsClient(s.conn).Publish(s.ctx, r); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v: got %v, want %q", r, err, says)
		}
	}
}

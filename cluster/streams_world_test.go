//go:build node || integration

package cluster

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// streamUser uses partition 0 of a topic as a stream, at the port of a node that forwards to all others.
type streamUser struct {
	t     *testing.T
	m     *Member
	topic string
}

// tried sends a request once.
func tried[Q, A any](u streamUser, call func(broker.At, Q, func(A, error)), q Q) (A, error) {
	u.t.Helper()
	a := responseOf(u.t, func(deadline time.Time, done func(reply[A])) {
		call(broker.At{Topic: u.topic, Deadline: deadline}, q, func(a A, err error) { done(reply[A]{a, err}) })
	})
	return a.answer, a.err
}

// mustCall retries a request until it succeeds, as clients do.
func mustCall[Q, A any](u streamUser, call func(broker.At, Q, func(A, error)), q Q) (a A) {
	u.t.Helper()
	if err := retryRequest(func() (err error) { a, err = tried(u, call, q); return err }); err != nil {
		u.t.Fatalf("%T: %v", q, err)
	}
	return a
}

// configure sets keys of the topic, each followed by its value.
func (u streamUser) configure(settings ...string) error {
	alter := broker.AlterConfig{Type: broker.ResourceTopic, Name: u.topic}
	for i := 0; i < len(settings); i += 2 {
		alter.Ops = append(alter.Ops, config.Op{Key: settings[i], Value: &settings[i+1]})
	}
	return responseOf(u.t, func(deadline time.Time, done func([]broker.AlteredConfig)) {
		u.m.cluster.AlterConfigs(own.Who, []broker.AlterConfig{alter}, false, deadline, done)
	})[0].Err
}

// bind gives the topic the subjects below its name, and more settings of a stream in JSON.
func (u streamUser) bind(more string) {
	u.t.Helper()
	value := fmt.Sprintf(`{"subjects":["%s.>"],"prefix":"%[1]s.","duplicate_window_ns":%d%s}`, u.topic, time.Hour, more)
	if err := u.configure(config.KeyStream, value); err != nil {
		u.t.Fatal(err)
	}
}

func (u streamUser) create(partitions int32, settings map[string]*string) {
	u.t.Helper()
	topic := broker.NewTopic{Name: u.topic, Partitions: partitions, Replicas: -1, Configs: settings}
	if err := responseOf(u.t, func(deadline time.Time, done func([]broker.CreatedTopic)) {
		u.m.cluster.CreateTopics(own.Who, []broker.NewTopic{topic}, false, deadline, done)
	})[0].Err; err != nil {
		u.t.Fatal(err)
	}
}

func (u streamUser) delete() {
	u.t.Helper()
	if err := responseOf(u.t, func(deadline time.Time, done func([]broker.DeletedTopic)) {
		u.m.cluster.DeleteTopics(own.Who, []broker.TopicRef{{Name: u.topic}}, deadline, done)
	})[0].Err; err != nil {
		u.t.Fatal(err)
	}
}

// proposals are records with these values. The first letter of each is its key, and all of it its message id.
func proposals(values ...string) (p stream.Publish) {
	for _, v := range values {
		p.Records = append(p.Records, stream.Proposal{Record: record.Record{
			TimestampMs: time.Now().UnixMilli(), Key: []byte(v[:1]), Value: []byte(v),
			Headers: []record.Header{{Key: nats.HeaderMsgID, Value: []byte(v)}},
		}})
	}
	return p
}

func (u streamUser) publish(values ...string) []stream.Receipt {
	u.t.Helper()
	return mustCall(u, u.m.cluster.Publish, proposals(values...)).Receipts
}

// produce appends one batch, as other listeners do.
func (u streamUser) produce(codec record.Codec, expect *record.Offset, records ...record.Record) error {
	u.t.Helper()
	var b record.Builder
	for _, r := range records {
		r.TimestampMs = cmp.Or(r.TimestampMs, time.Now().UnixMilli())
		if b.Append(&r) != nil {
			u.t.Fatal("too large")
		}
	}
	frame, err := b.Build(broker.FrameRoom, codec)
	if err != nil {
		u.t.Fatal(err)
	}
	return responseOf(u.t, func(deadline time.Time, done func(broker.Produced)) {
		u.m.cluster.Produce(broker.Produce{Topic: u.topic, Acks: -1, Frame: frame, ExpectEnd: expect, Deadline: deadline}, done)
	}).Err
}

func (u streamUser) queue(name string, c queue.Config) {
	u.t.Helper()
	if put := mustCall(u, u.m.cluster.PutQueue, stream.PutQueue{Name: name, Config: c}); put.Objection != stream.NoObjection {
		u.t.Fatal(put.Why)
	}
}

func (u streamUser) describe(name string) queue.Description {
	u.t.Helper()
	return mustCall(u, u.m.cluster.DescribeQueues, stream.DescribeQueues{Name: name}).Queues[0]
}

// take takes what there is at once.
func (u streamUser) take(name string, most int) broker.Taken {
	u.t.Helper()
	return mustCall(u, func(at broker.At, t stream.Take, done func(broker.Taken, error)) { u.m.cluster.Take(at, t, done) },
		stream.Take{Name: name, Records: most})
}

// wait begins a take of one record that waits for an hour.
func (u streamUser) wait(name string) (<-chan reply[broker.Taken], func()) {
	answer := make(chan reply[broker.Taken], 1)
	return answer, u.m.cluster.Take(broker.At{Topic: u.topic}, stream.Take{Name: name, Records: 1, Wait: time.Hour},
		func(a broker.Taken, err error) { answer <- reply[broker.Taken]{a, err} })
}

func (u streamUser) settle(name string, outcome queue.Outcome, offsets ...record.Offset) {
	u.t.Helper()
	s := stream.Settle{Name: name, Durable: true}
	for _, o := range offsets {
		s.Settlements = append(s.Settlements, queue.Settlement{Offset: o, Outcome: outcome, Reason: "no good"})
	}
	mustCall(u, u.m.cluster.Settle, s)
}

// all reads the whole stream.
func (u streamUser) all() []record.Record {
	u.t.Helper()
	return mustCall(u, u.m.cluster.FindRecords, stream.Find{By: stream.FindNext, Limit: 1000}).Records
}

func (u streamUser) queues() string {
	u.t.Helper()
	var names []string
	for _, q := range mustCall(u, func(at broker.At, _ struct{}, done func([]stream.Listed, error)) {
		u.m.cluster.ListQueues(own.Who, at.Deadline, done)
	}, struct{}{}) {
		names = append(names, fmt.Sprintf("%s/%s%s", q.Topic, q.Name, string(q.Client)))
	}
	return strings.Join(names, " ")
}

// is compares what something prints as.
func (u streamUser) is(what string, got any, want string) {
	u.t.Helper()
	var words []string
	switch got := got.(type) {
	case []record.Record:
		for _, r := range got {
			words = append(words, string(r.Value))
		}
	case broker.Taken:
		for i, d := range got.Deliveries {
			words = append(words, fmt.Sprintf("%s×%d", got.Records[i].Value, d.Count))
		}
	default:
		words = []string{fmt.Sprint(got)}
	}
	if got := strings.Join(words, " "); got != want {
		u.t.Errorf("%s: %s, want %s", what, got, want)
	}
}

// leaderOf waits until a node leads partition 0 of a topic.
func (w *trio) leaderOf(topic string) (n int) {
	w.until("a leader", func() bool {
		for n = 1; n <= w.size; n++ {
			if p := w.member(n).replicaOf(topic); p != nil && !w.member(n).closing() {
				if _, err := p.Term(); err == nil {
					return true
				}
			}
		}
		return false
	})
	return n
}

func (m *Member) replicaOf(topic string) *directory.Replica {
	if t := m.table.Load().Topics[topic]; t != nil {
		return m.directory.Residents().At(record.TopicPartition{Topic: t.ID})
	}
	return nil
}

//go:build node || integration

package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
)

// shareScene is one share group on its own topic, used through franz-go.
type shareScene struct {
	*trio
	group, topic string
	producer     *kgo.Client
	admin        *kadm.Client
	clients      []*kgo.Client
}

// shareScene creates the topic, runs a scenario, and closes its clients.
func (w *trio) shareScene(topic string, partitions int, scenario func(*shareScene)) {
	s := &shareScene{trio: w, group: topic + "-workers", topic: topic, producer: w.kafka(kgo.DefaultProduceTopic(topic))}
	s.admin = kadm.NewClient(s.producer)
	defer s.producer.Close()
	defer s.leave()
	s.createTopic(topic, partitions, nil)
	scenario(s)
}

func (s *shareScene) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%s: %v", s.topic, err)
	}
}

func (s *shareScene) is(what string, got any, want string) {
	s.t.Helper()
	if fmt.Sprint(got) != want {
		s.t.Errorf("%s: %s: %v, want %s", s.topic, what, got, want)
	}
}

func (s *shareScene) createTopic(name string, partitions int, settings map[string]string) {
	s.t.Helper()
	_, err := s.member(1).Client().CreateTopic(s.t.Context(), client.NewTopic{Name: name, Partitions: partitions, Configs: settings})
	s.ok(err)
}

// set changes a setting of the group, and waits until every node has it.
func (s *shareScene) set(key, value string) {
	s.t.Helper()
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	r, err := req.RequestWith(s.t.Context(), s.producer)
	s.ok(err)
	s.ok(kerr.ErrorForCode(r.Resources[0].ErrorCode))
	for n := 1; n <= s.size; n++ {
		s.until("the setting", func() bool { return s.member(n).table.Load().GroupConfig(s.group).Overrides[key] == value })
	}
}

// produce writes records whose key is the first letter of their value.
func (s *shareScene) produce(partition int32, values ...string) {
	s.t.Helper()
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Partition: partition, Key: []byte(v[:1]), Value: []byte(v)})
	}
	s.ok(s.producer.ProduceSync(s.t.Context(), records...).FirstErr())
}

func (s *shareScene) join(opts ...kgo.Opt) *kgo.Client {
	cl := s.kafka(append(opts, kgo.ShareGroup(s.group), kgo.ConsumeTopics(s.topic), kgo.FetchMaxWait(500*time.Millisecond))...)
	s.clients = append(s.clients, cl)
	return cl
}

func (s *shareScene) leave() {
	for _, cl := range s.clients {
		cl.Close()
	}
	s.clients = nil
}

// expect polls until a member has as many deliveries as want lists, as "value×count" in ascending order, and gives each a status; 0
// leaves them locked.
func (s *shareScene) expect(cl *kgo.Client, status kgo.AckStatus, want string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 25*time.Second) // before a default lock expires
	defer cancel()
	var got []string
	for len(got) < len(strings.Fields(want)) && ctx.Err() == nil {
		for _, r := range cl.PollFetches(ctx).Records() {
			if got = append(got, fmt.Sprintf("%s×%d", r.Value, r.DeliveryCount())); status != 0 {
				r.Ack(status)
			}
		}
	}
	slices.Sort(got)
	s.is("deliveries", strings.Join(got, " "), want)
	s.ok(cl.FlushAcks(ctx))
}

// awaitOffsets waits until the sums over the group's partitions are as wanted.
func (s *shareScene) awaitOffsets(partitions int, want broker.ShareOffset) {
	s.t.Helper()
	s.within(time.Minute, fmt.Sprintf("%s: %d partitions with %+v", s.topic, partitions, want), func() (any, bool) {
		r := responseOf(s.t, func(deadline time.Time, done func(reply[[]broker.ShareOffset])) {
			s.member(1).cluster.DescribeShareOffsets(own.Who, s.group, nil, deadline, func(all []broker.ShareOffset, err error) {
				done(reply[[]broker.ShareOffset]{all, err})
			})
		})
		sum := broker.ShareOffset{Err: r.err}
		for _, o := range r.answer {
			sum.Start, sum.Lag, sum.Dropped, sum.Removed = sum.Start+o.Start, sum.Lag+o.Lag, sum.Dropped+o.Dropped, sum.Removed+o.Removed
		}
		return r, len(r.answer) == partitions && sum == want
	})
}

// alter restarts a partition, through a node that need not be the coordinator.
func (s *shareScene) alter(node int, to broker.ShareOffset) error {
	to.Topic = s.topic
	return alterShareOffset(s.t, s.member(node), s.group, to)
}

func alterShareOffset(t *testing.T, m *Member, group string, to broker.ShareOffset) error {
	return responseOf(t, func(deadline time.Time, done func(error)) {
		m.cluster.AlterShareOffsets(own.Who, group, []broker.ShareOffset{to}, deadline, func(errs []error, err error) {
			done(cmp.Or(err, cmp.Or(errs...)))
		})
	})
}

func (s *shareScene) queue() *client.Queue { return s.member(1).Client().Queue(s.topic, s.group) }

func (s *shareScene) awaitHold(says string) {
	s.t.Helper()
	s.within(time.Minute, says, func() (any, bool) {
		d, err := s.queue().Describe(s.t.Context(), 0)
		return d, err == nil && strings.Contains(d.Hold, says)
	})
}

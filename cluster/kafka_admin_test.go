//go:build node || integration

package cluster

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

func (w *trio) reassign(admin *kadm.Client, replicas ...int32) error {
	answers, err := admin.AlterPartitionAssignments(w.t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: replicas}})
	return errors.Join(err, answers["t"][0].Err)
}

func (w *trio) awaitReplicas(want ...int32) {
	w.t.Helper()
	w.within(time.Minute, fmt.Sprint("replicas on ", want), func() (any, bool) {
		p := w.placed(0)
		return p, len(p.Next) == 0 && fmt.Sprint(placement.MembersOf(p.Replicas)) == fmt.Sprint(want)
	})
}

// Goal: a reassignment keeps its order and its throttle, is listed, can be cancelled, and stays; a preferred election follows its order.
// Method: kadm and four nodes in fake time, with a partition of 16 MB, of which the newest 4 come from memory.
func TestReassignment(t *testing.T) {
	operate(t, 4, func(w *trio) {
		ctx, cl := w.t.Context(), w.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		admin := kadm.NewClient(cl)
		w.spread(ctx, "t", []record.MemberID{1, 2, 3})
		w.fill(cl, 1, 160, 100_000)
		rate := []kadm.AlterConfig{{Name: "follower.replication.throttled.rate", Value: new("1500000")}}
		if answers, err := admin.AlterBrokerConfigs(ctx, rate, 4); err != nil || answers[0].Err != nil {
			w.t.Fatal(answers, err)
		}
		if err := w.reassign(admin); !errors.Is(err, kerr.NoReassignmentInProgress) {
			w.t.Errorf("nothing to cancel: %v", err)
		}
		if err := w.reassign(admin, 4, 3, 2); err != nil {
			w.t.Fatal(err)
		}
		<-time.After(2 * time.Second)
		if topics, err := admin.ListTopics(ctx, "t"); err != nil || slices.Contains(topics["t"].Partitions[0].ISR, 4) {
			w.t.Errorf("%+v, %v", topics, err)
		}
		listed, err := admin.ListPartitionReassignments(ctx, kadm.TopicsSet{"t": {0: {}}})
		if is := listed["t"][0]; err != nil || !slices.Equal(is.AddingReplicas, []int32{4}) || !slices.Equal(is.RemovingReplicas, []int32{1}) {
			w.t.Errorf("%+v, %v", listed, err)
		}
		if err := w.reassign(admin); err != nil {
			w.t.Fatal(err)
		}
		w.awaitReplicas(1, 2, 3)

		began := time.Now()
		if err := w.reassign(admin, 4, 3, 2); err != nil {
			w.t.Fatal(err)
		}
		if w.awaitReplicas(4, 3, 2); time.Since(began) < 7*time.Second || time.Since(began) > 14*time.Second {
			w.t.Errorf("16 MB at 1.5 MB/s took %s of fake time", time.Since(began))
		}
		leader := int32(w.leaderOf("t"))
		order := append(slices.DeleteFunc([]int32{2, 3, 4}, func(m int32) bool { return m == leader }), leader)
		if err := w.reassign(admin, order...); err != nil {
			w.t.Fatal(err)
		}
		w.awaitReplicas(order...)
		w.awaitHealth(1, 0, "")
		for _, want := range []error{nil, kerr.ElectionNotNeeded} {
			elected, err := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}})
			if err != nil || !errors.Is(elected["t"][0].Err, want) || w.leaderOf("t") != int(order[0]) {
				w.t.Errorf("%+v, %v; node %d leads", elected, err, w.leaderOf("t"))
			}
		}
		if got := readAll(ctx, w.t, w.member(1).Client(), "t", 1, 160); len(got) != 160 || w.placed(0).Pin != placement.Pinned {
			w.t.Errorf("%d records in %+v", len(got), w.placed(0))
		}
	})
}

// Goal: a topic that MirrorMaker would ask for is made: two replicas become three, and a large max.message.bytes refuses only a
// batch above our limit. Every replica describes its producers. Method: kadm and three nodes in fake time.
func TestTopicAsInKafka(t *testing.T) {
	operate(t, 3, func(w *trio) {
		ctx := w.t.Context()
		cl := w.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(20<<20))
		defer cl.Close()
		made, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 2, map[string]*string{"max.message.bytes": new("52428800")}, "t")
		if err != nil || made.ReplicationFactor != 3 {
			w.t.Fatal(made, err)
		}
		w.fill(cl, 1, 1, 9<<20)
		if err := cl.ProduceSync(ctx, kgo.SliceRecord(make([]byte, 11<<20))).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
			w.t.Errorf("a batch above the limit: %v", err)
		}
		describe := kmsg.NewPtrDescribeProducersRequest()
		describe.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}
		for n := 1; n <= 3; n++ {
			w.within(time.Second, "the producer", func() (any, bool) {
				r, err := describe.RequestWith(ctx, cl.Broker(n))
				return r, err == nil && len(r.Topics[0].Partitions[0].ActiveProducers) == 1
			})
		}
	})
}

// fetchedFrom counts the records that a client has read from each node.
type fetchedFrom [4]atomic.Int64

func (f *fetchedFrom) OnFetchBatchRead(b kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	f[b.NodeID].Add(int64(m.NumRecords))
}

// Goal: a consumer reads from the follower in its rack, stored and live records, and goes back to the leader when that follower is cut off;
// one without a rack reads from the leader. Method: franz-go and three racks in fake time.
func TestFetchFromFollower(t *testing.T) {
	operate(t, 3, func(w *trio) {
		w.spread(w.t.Context(), "t", []record.MemberID{1, 2, 3})
		writer := w.kafka()
		defer writer.Close()
		w.fill(writer, 1, 5, 10)
		w.awaitHealth(1, 0, "")
		var near, plain fetchedFrom
		inRack, other := w.kafka(kgo.ConsumeTopics("t"), kgo.Rack("r3"), kgo.WithHooks(&near)),
			w.kafka(kgo.ConsumeTopics("t"), kgo.WithHooks(&plain))
		defer inRack.Close()
		defer other.Close()
		read := func(cl *kgo.Client, n int) {
			for began := time.Now(); n > 0; {
				f := cl.PollFetches(w.t.Context())
				n -= f.NumRecords()
				if f.Err() != nil || time.Since(began) > 15*time.Second {
					w.t.Fatalf("after %s: %v", time.Since(began), f.Err())
				}
			}
		}
		read(inRack, 5)
		w.fill(writer, 1, 5, 10)
		read(inRack, 5)
		read(other, 10)
		w.cut(3, true)
		w.fill(writer, 1, 5, 10)
		read(inRack, 5)
		if near[3].Load() != 10 || near[1].Load() != 5 || plain[1].Load() < 10 {
			w.t.Errorf("in the rack: %d from its follower, %d from the leader; without: %d", near[3].Load(), near[1].Load(), plain[1].Load())
		}
	}, func(n int, c *Config) { c.Rack = fmt.Sprintf("r%d", n) })
}

// Goal: a client gets the addresses of the listener that it has connected to, for brokers and coordinators; a listener that
// cannot work is rejected. Method: one node with a second listener.
func TestNamedListeners(t *testing.T) {
	outside := NamedListener{Name: "outside", Address: "127.0.0.1:0", Advertised: "outside.example:19092"}
	c := Config{DataDir: t.TempDir(), Kafka: "127.0.0.1:0", Link: "127.0.0.1:0", KafkaListeners: []NamedListener{outside}}
	m, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	for asked, want := range map[string]string{m.KafkaAddr(): m.KafkaAddr(), m.listeners.Named(outside.Name).Listens(): outside.Advertised} {
		cl, err := kgo.NewClient(kgo.SeedBrokers(asked))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKeys = []string{"g"}
		brokers, err1 := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl.SeedBrokers()[0])
		found, err2 := find.RequestWith(t.Context(), cl.SeedBrokers()[0])
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		b, g := brokers.Brokers[0], found.Coordinators[0]
		if net.JoinHostPort(b.Host, fmt.Sprint(b.Port)) != want || net.JoinHostPort(g.Host, fmt.Sprint(g.Port)) != want {
			t.Errorf("at %s: %+v, %+v", asked, b, g)
		}
	}
	for says, listeners := range map[string][]NamedListener{
		"stands twice": {outside, outside}, "that a client can dial": {{Name: "a", Address: "127.0.0.1:0", Advertised: "0.0.0.0:1"}},
		"Insecure": {{Name: "a", Address: "0.0.0.0:0", Advertised: "a:1"}},
	} {
		c.KafkaListeners = listeners
		if !strings.Contains(fmt.Sprint(c.Validate()), says) {
			t.Errorf("%+v: %v", listeners, c.Validate())
		}
	}
}

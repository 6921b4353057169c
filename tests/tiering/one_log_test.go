//go:build integration

package tiering

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
	"github.com/millstream-io/millstream/topology"
)

var protocolNames = slices.Sorted(maps.Keys(protocols))

// Goal: through every protocol a tiered topic reads like its twin. Method: one node whose store misbehaves; then the same directory in
// this process.
func TestOneNode(t *testing.T) {
	b, dir := newBucket(t), t.TempDir()
	b.misbehave()
	n := b.connect(t, harness.StartServer(t, dir, b.options()...))
	h := newHistory(t, n, 1, append([]string{"offsets"}, protocolNames...)...)
	h.write(t, n)
	uploadFaults := b.Injected()
	each(t, protocolNames, func(t *testing.T, name string) {
		check(t, h.read(limited(t), n, name, twin))
		check(t, h.read(limited(t), n, name, name))
	})
	if b.Injected() == uploadFaults {
		t.Error("no read has met a fault of the store")
	}
	h.checkOffsets(t, n, "offsets")
	h.checkGroupReset(t, n, "offsets")
	h.checkRemovals(t, n, "offsets")

	n.Kill()
	m := clustertest.Start(t, cluster.Config{DataDir: dir, ObjectStore: cluster.ObjectStore{URL: b.url, Drivers: b.Drivers()}})
	embedded := &node{client: m.Client(), run: func(ctx context.Context, job *topology.Topology) error { return m.Run(ctx, job) }}
	each(t, []string{"consumer", "subscription", "queue", "bounded"}, func(t *testing.T, name string) {
		check(t, h.read(limited(t), embedded, name, name))
	})
}

// Goal: the same holds through followers, the relay and new leaders, which rebuild the indexes of streams. Method: three nodes, of which
// one is killed while it uploads, and another while consumers wait for the store.
func TestThreeNodes(t *testing.T) {
	b, c := newBucket(t), harness.NewCluster(t)
	b.misbehave()
	c.Options = b.options()
	for i := range c.Through {
		c.Through[i] = []string{"env", fmt.Sprint("MILLSTREAM_RACK=rack", i)}
	}
	c.Found()
	n := b.connect(t, c.Servers[0])
	h := newHistory(t, n, 3, append([]string{"offsets", "failover", "rack", "relayed"}, protocolNames...)...)
	h.writeTransaction(t, n, 2, true)
	h.writeRound(t, n.client.ProduceAsync, true)
	check(t, h.read(limited(t), n, "jetstream", "jetstream"))
	h.writeTransaction(t, n, 1, false)
	c.Servers[1].Kill()
	h.write(t, n)
	c.Start(1)
	n.awaitHealth(t, `"health":"ok"`)

	var kill sync.Once
	b.SetFaults(func(r *http.Request) seaweedfs.Fault {
		if r.Method == http.MethodGet {
			kill.Do(c.Servers[2].Kill)
		}
		return seaweedfs.NoFault
	})
	each(t, []string{"kafka_committed", "consumer", "http"}, func(t *testing.T, name string) {
		check(t, h.read(limited(t), n, name, "failover"))
	})
	b.misbehave()
	n = b.connect(t, c.Servers[1]) // it has caught up from a snapshot
	n.awaitOffsets(t, latest, h.end, h.topics()...)
	h.checkOffsets(t, n, "offsets")
	c.Start(2)
	n.awaitHealth(t, `"health":"ok"`)
	each(t, protocolNames, func(t *testing.T, name string) { check(t, h.read(limited(t), n, name, name)) })
	h.checkFollowerReads(t, n, "rack")

	check(t, n.client.SetReplicas(limited(t), "relayed", 1))
	harness.Await(t, limit, func() bool {
		topics, err := n.admin.ListTopics(t.Context(), "relayed")
		return err == nil && !slices.ContainsFunc(topics["relayed"].Partitions.Sorted(), func(p kadm.PartitionDetail) bool {
			return len(p.Replicas) != 1
		})
	}, "one replica of each partition")
	b.SetDelay(50 * time.Millisecond)
	check(t, h.read(limited(t), n, "consumer", "relayed"))
}

// checkOffsets compares ListOffsets with the twin, and OffsetForLeaderEpoch with the epochs of the records.
func (h *history) checkOffsets(t *testing.T, n *node, topic string) {
	for _, ms := range []int64{earliest, latest, maxTimestamp, 0, h.timestampMs(33), h.timestampMs(90), h.timestampMs(146), h.baseMs + 9999} {
		listed := n.awaitOffsets(t, ms, 0, twin, topic)
		for p, want := range listed[twin] {
			if got := listed[topic][p]; got.Offset != want.Offset || got.Timestamp != want.Timestamp {
				t.Errorf("timestamp %d: %+v, want %+v", ms, got, want)
			}
		}
	}
	at := func(timestamp int64) int64 { return n.awaitOffsets(t, timestamp, 0, topic)[topic][0].Offset }
	local, tiered, pending := at(earliestLocal), at(latestTiered), at(earliestPending)
	if local == 0 || tiered < local-1 || pending <= tiered {
		t.Errorf("earliest local offset %d, latest tiered %d, earliest pending %d", local, tiered, pending)
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka()), kgo.ConsumeTopics(topic), kgo.KeepControlRecords())
	check(t, err)
	defer c.Close()
	ends, ctx := map[[2]int32]int64{}, limited(t)
	for left := partitions * int(h.end); left > 0; check(t, ctx.Err()) {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { ends[[2]int32{r.Partition, r.LeaderEpoch}], left = r.Offset+1, left-1 })
	}
	for key, end := range ends {
		var got kadm.OffsetForLeaderEpoch
		harness.Await(t, limit, func() bool {
			all, err := n.admin.OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{topic: {key[0]: key[1]}})
			got = all[topic][key[0]]
			return err == nil && got.Err == nil
		}, "the end of epoch %d", key[1])
		if got.EndOffset != end || got.LeaderEpoch != key[1] {
			t.Errorf("epoch %d: %+v, want the end %d", key[1], got, end)
		}
	}
}

// checkGroupReset moves a group into the remote part, which must count for its lag.
func (h *history) checkGroupReset(t *testing.T, n *node, topic string) {
	ctx := limited(t)
	check(t, n.client.SetGroupOffsets(ctx, "reset", client.GroupOffset{TopicPartition: client.TopicPartition{Topic: topic}, Offset: h.end}))
	for to, offset := range map[string]record.Offset{"earliest": 0, "7": 7} {
		_, err := n.request(ctx, "POST", "/api/v1/groups/reset/reset", fmt.Sprintf(`{"to":%q,"execute":true}`, to))
		check(t, err)
		group, err := n.request(ctx, "GET", "/api/v1/groups/reset", "")
		if lag := fmt.Sprintf(`"lag":%d`, h.end-offset); !strings.Contains(string(group), lag) {
			t.Errorf("after a reset to %s: %s (%v), want %s", to, group, err, lag)
		}
	}
}

// checkRemovals erases a remote record and deletes others, all of which the node has cached.
func (h *history) checkRemovals(t *testing.T, n *node, topic string) {
	const earliest, erased = 25, 65
	ctx := limited(t)
	connection, err := nats.Connect(n.NATS())
	check(t, err)
	defer connection.Close()
	js, err := jetstream.New(connection)
	check(t, err)
	stream, err := js.Stream(ctx, topic+"~0")
	check(t, err)
	check(t, stream.SecureDeleteMsg(ctx, erased+1))
	_, err = n.client.DeleteRecords(ctx, topic, 0, earliest)
	check(t, err)
	rest := *h
	rest.committed = slices.DeleteFunc(slices.Clone(h.committed), func(r row) bool {
		return r.Partition == 0 && (r.Offset < earliest || r.Offset == erased)
	})
	harness.Await(t, limit, func() bool { return rest.read(ctx, n, "kafka_committed", topic) == nil }, "a log without the removed records")
}

// rackCounter counts the batches that come from the node in rack2.
type rackCounter struct{ atomic.Int64 }

func (c *rackCounter) OnFetchBatchRead(from kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	if from.Rack != nil && *from.Rack == "rack2" {
		c.Add(1)
	}
}

// checkFollowerReads reads as a consumer in the rack of the node that has returned last (KIP-392).
func (h *history) checkFollowerReads(t *testing.T, n *node, topic string) {
	var inRack rackCounter
	c, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka()), kgo.ConsumeTopics(topic), kgo.Rack("rack2"), kgo.WithHooks(&inRack))
	check(t, err)
	defer c.Close()
	s := &scan{last: h.end - 1}
	check(t, s.pollKafka(limited(t), c))
	if check(t, compare(s.rows, h.all)); inRack.Load() == 0 {
		t.Error("the node in the consumer's rack has served nothing")
	}
}

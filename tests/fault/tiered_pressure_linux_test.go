//go:build integration

package fault

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

var tieredTopic = map[string]*string{"remote.storage.enable": new("true")}

// consumeAcked compares the first topic with the journal. Unlike readAll, it waits for the fetches of remote records.
func consumeAcked(t *testing.T, s *harness.Server, acked *journal) {
	t.Helper()
	c := connect(t, s.Kafka(), kgo.ConsumeTopics(topics[0]))
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	r, next := &readback{found: map[at]uint32{}}, map[int32]int64{}
	for p, end := range acked.ends() {
		for next[p.partition] < end && ctx.Err() == nil {
			c.PollFetches(ctx).EachRecord(func(rec *kgo.Record) {
				r.take(rec, next[rec.Partition])
				next[rec.Partition] = rec.Offset + 1
			})
		}
	}
	if faults := append(r.faults, acked.compare(r)...); len(faults) > 0 {
		t.Fatalf("%d faults (seed %d), such as: %v", len(faults), *seed, faults[0])
	}
}

// Goal: a tiered topic without a local retention takes more than its volume holds. Method: 180 MB for a volume with room for 90.
func TestTieredTopicOutgrowsDisk(t *testing.T) {
	t.Parallel()
	s := harness.StartServer(t, newTmpfs(t, "160m").data(), "--object-store-url", t.TempDir())
	createWith(t, s.Kafka(), tieredTopic, topics[0])
	var acked journal
	rng := rand.New(rand.NewPCG(*seed, 19))
	for range 200 {
		value := newValue(rng, 900_000)
		harness.Await(t, limit, func() bool { return write(t, s.Kafka(), topics[0], value, &acked) == nil }, "room")
	}
	if consumeAcked(t, s, &acked); !strings.Contains(s.Log(), "disk space is low") {
		t.Error("the log does not say why records have left the node")
	}
}

// Goal: a leader with room releases segments for a follower without. Method: three nodes; another file nearly fills the volume of one,
// which cannot lead all partitions.
func TestTieredFollowerUnderPressure(t *testing.T) {
	t.Parallel()
	w, small := harness.NewCluster(t), newTmpfs(t, "160m")
	w.Dirs[2], w.Options = small.data(), []string{"--object-store-url", t.TempDir()}
	w.Found()
	createWith(t, w.Brokers(), tieredTopic, "t")
	c := connect(t, w.Kafka[0], kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(time.Minute))
	defer c.Close()
	rng := rand.New(rand.NewPCG(*seed, 20))
	for i := range int32(2 * partitions) {
		r := &kgo.Record{Topic: "t", Partition: i % partitions, Value: newValue(rng, 900_000)}
		if err := c.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	small.fill(90 << 20)
	harness.Await(t, limit, func() bool {
		const earliestLocal = -4
		starts, err := kadm.NewClient(c).ListOffsetsAfterMilli(t.Context(), earliestLocal, "t")
		return err == nil && starts["t"][0].Offset == 2 && starts["t"][1].Offset == 2
	}, "the release of both partitions")
}

// Goal: a disk that has filled up under load takes writes again once its records can be uploaded. Method: turn tiering on only then.
func TestTieringFreesFullDisk(t *testing.T) {
	t.Parallel()
	s := harness.StartServer(t, newTmpfs(t, "160m").data(), "--object-store-url", t.TempDir())
	create(t, s.Kafka(), topics[0])
	var acked journal
	l := startLoadOf(t, s.Kafka(), rand.New(rand.NewPCG(*seed, 21)), &acked, topics[0])
	harness.Await(t, limit, func() bool { return strings.Contains(s.Log(), "disk full") }, "a full disk")
	c := connect(t, s.Kafka())
	defer c.Close()
	on := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}
	if responses, err := kadm.NewClient(c).AlterTopicConfigs(t.Context(), on, topics[0]); err != nil || responses[0].Err != nil {
		t.Fatal(responses, err)
	}
	acked.awaitMore(t, acked.len()/4)
	l.stop()
	consumeAcked(t, s, &acked)
}

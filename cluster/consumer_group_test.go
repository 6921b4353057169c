//go:build node || integration

package cluster

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a group continues at its offsets through both protocols and restarts of the node. Method: franz-go members take turns, and
// each must get the one record that is new. Millstream's own subscriber is told why it cannot join a consumer group.
func TestConsumerProtocolKeepsOffsets(t *testing.T) {
	config := Config{DataDir: t.TempDir(), Kafka: "127.0.0.1:0"}
	for turn, kind := range []group.Kind{group.KindConsumer, group.KindClassic, group.KindConsumer} {
		t.Run(kind.String(), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), groupLimit)
			defer cancel()
			m := startGroups(t, config)
			options := []kgo.Opt{
				kgo.SeedBrokers(m.KafkaAddr()), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(20 * time.Millisecond),
				kgo.MetadataMinAge(10 * time.Millisecond),
				kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
			}
			if kind == group.KindConsumer {
				options = append(options, kgo.ServerSideBalancer())
			}
			c, err := kgo.NewClient(options...)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			refusedWith(t, "produce", c.ProduceSync(ctx, &kgo.Record{Topic: "t", Key: []byte("k")}).FirstErr(), fault.None)
			fetches := c.PollFetches(ctx)
			if got := fetches.Records(); len(got) != 1 || got[0].Offset != int64(turn) {
				t.Fatalf("%d records, want the one at offset %d: %v", len(got), turn, fetches.Err())
			}
			refusedWith(t, "commit", c.CommitUncommittedOffsets(ctx), fault.None)
			if got := m.awake()["g"].Kind; got != kind {
				t.Errorf("it is a %s group", got)
			}
			if kind == group.KindConsumer {
				own, err := m.Client().Group(ctx, "g", []string{"t"})
				if err == nil {
					_, err = own.Poll(ctx)
				}
				if fault.CodeOf(err) != fault.InconsistentGroupProtocol || !strings.Contains(err.Error(), "group.protocol=consumer") {
					t.Errorf("Millstream's own subscriber: %v", err)
				}
			}
		})
	}
}

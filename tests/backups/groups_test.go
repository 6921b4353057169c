//go:build integration

package backups

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Goal: consumer groups of KIP-848, share groups and group settings continue after a restore. Method: each group finishes one
// record before the backup, and must get the other one first after it.
func TestGroupKinds(t *testing.T) {
	t.Parallel()
	const reset = "share.auto.offset.reset"
	ctx, l := within(t), newLocation()
	m := start(t, l.config(), 1)[0]
	createTopic(t, m.KafkaAddr(), "jobs", 2)
	for _, group := range []string{"shared", "unused"} {
		altered, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: reset, Value: kmsg.StringPtr("earliest")}},
		}}}).RequestWith(ctx, dial(t, m.KafkaAddr()))
		check(t, err)
		check(t, kerr.ErrorForCode(altered.Resources[0].ErrorCode))
	}
	next := func(want string, options ...kgo.Opt) (*kgo.Client, *kgo.Record) {
		c := dial(t, m.KafkaAddr(), append(options, kgo.ConsumeTopics("jobs"))...)
		for {
			fetches := c.PollFetches(ctx)
			check(t, fetches.Err())
			if records := fetches.Records(); len(records) > 0 {
				if string(records[0].Key) != want {
					t.Fatalf("got %q, want %q", records[0].Key, want)
				}
				return c, records[0]
			}
		}
	}
	finish := func(want string) {
		c, r := next(want, kgo.ConsumerGroup("modern"), kgo.ServerSideBalancer())
		check(t, c.CommitRecords(ctx, r))
		c.Close()
		c, r = next(want, kgo.ShareGroup("shared"))
		r.Ack(kgo.AckAccept)
		check(t, c.FlushAcks(ctx))
		c.Close()
	}
	produce(t, m.KafkaAddr(), "jobs", 1, "first=")
	finish("first")
	produce(t, m.KafkaAddr(), "jobs", 1, "second=")
	m = l.restore(t, backUp(t, m).ID)
	finish("second")
	next("first", kgo.ShareGroup("unused"))
}

package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/schemasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/connect"
)

// ownTopics matches what belongs to the other cluster itself. The schemas are copied by their own rules.
const ownTopics = `__.*|_confluent.*|_redpanda.*|_schemas|connect-.*-positions|mm2-.*\.internal|.*\.checkpoints\.internal`

// Mirror returns the plugin mirror, which copies another cluster so that every record keeps its offset.
func Mirror() connect.Plugin {
	return connect.Plugin{
		Name: mirror.Plugin, Doc: "Copies another cluster that speaks Kafka's protocol, and keeps its offsets.", Guarantee: connect.ExactlyOnce,
		KeyConverter: "bytes", ValueConverter: "bytes",
		Keys: mirrorKeys(),
		Adapt: func(c connect.Config) {
			if c["source.topics"] == "" && c["source.topics.regex"] == "" {
				c["source.topics.regex"] = ".*"
			}
		},
		Validate: func(c connect.Config) []connect.Problem {
			_, problems := newSelection(c)
			if _, err := new(pattern.Budget).Whole(c[site.KeyGrowthUnchecked]); err != nil {
				problems = append(problems, connect.Problemf(site.KeyGrowthUnchecked, "%v", err)...)
			}
			return slices.Concat(problems, validateConnection(c), schemasync.Validate(c))
		},
		Check: func(ctx context.Context, t connect.Task) []connect.Problem {
			return check(ctx, t, func(c *connection) []connect.Problem {
				return slices.Concat(mirrorsItself(c, t), predatesBatches(ctx, c))
			})
		},
		Tasks:  func(_ connect.Config, limit int) int { return limit },
		Source: func(t connect.Task) connect.Source { return newMirrorTask(t) },
	}
}

func mirrorKeys() []connect.Key {
	all := keys(slices.Concat([]connect.Key{
		{Name: "source.topics", Type: connect.List, Doc: "the topics to mirror"},
		{Name: "source.topics.regex", Doc: "a regular expression for entire topic names; all topics if neither is set"},
		{Name: "source.topics.exclude", Default: ownTopics, Doc: "topics to exclude from that expression"},
		{Name: "groups.regex", Default: ".*", Doc: "a regular expression for the groups whose offsets are copied"},
		{Name: "groups.exclude", Default: `console-consumer-.*|_.*`, Doc: "groups to exclude from that expression"},
		{Name: site.KeyACLs, Type: connect.Bool, Default: "false", Doc: "copy ACLs"},
		{Name: site.KeyQuotas, Type: connect.Bool, Default: "false", Doc: "copy client quotas"},
		{Name: site.KeyGrowthUnchecked, Doc: "a regular expression for the compacted topics whose added partitions need no warning"},
		{Name: site.KeyBytesPerSecond, Type: connect.Int, Default: "0", Doc: "the most that all tasks together fetch; 0: no limit"},
		{
			Name: site.KeyRefresh, Type: connect.Duration, Default: "5000", Min: 50,
			Doc: "how often topics, settings, groups, ACLs and quotas are copied",
		},
	}, schemasync.Keys())...)
	return slices.DeleteFunc(all, func(k connect.Key) bool { return k.Name == "drop.returning" }) // a mirror adds no header
}

func mirrorsItself(c *connection, t connect.Task) []connect.Problem {
	if c.isOwn(t) {
		return connect.Problemf("bootstrap.servers", "is this very cluster, or a copy of it with the same cluster ID")
	}
	return nil
}

// predatesBatches rejects brokers before Kafka 0.11. They have no batch that can be copied, and create any topic that is asked for.
func predatesBatches(ctx context.Context, c *connection) []connect.Problem {
	const metadataOf011 = 4
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	if resp, err := req.RequestWith(ctx, c.client); err == nil && resp.Version < metadataOf011 {
		return connect.Problemf("bootstrap.servers", "is older than Kafka 0.11, whose message format a mirror needs: upgrade it, "+
			"or copy it with kafka-source")
	}
	return nil
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// offsetsAtOnce is how many offsets one question asks for.
const offsetsAtOnce = 2000

// extent is what a partition holds: [start, end).
type extent struct{ start, end record.Offset }

// extents returns what every partition of some topics holds. A topic that has gone meanwhile has none.
func extents(ctx context.Context, cl *client.Client, topics ...client.TopicMetadata) (map[string][]extent, error) {
	return extentsFor(ctx, cl, client.ReadUncommitted, topics)
}

// extentsFor is extents as far as a reader sees.
func extentsFor(ctx context.Context, cl *client.Client, sees client.Isolation, topics []client.TopicMetadata) (map[string][]extent, error) {
	starts, err := lookUp(ctx, cl, sees, client.TimestampEarliest, topics)
	if err != nil {
		return nil, err
	}
	ends, err := lookUp(ctx, cl, sees, client.TimestampLatest, topics)
	if err != nil {
		return nil, err
	}
	out := make(map[string][]extent, len(topics))
	for topic, offsets := range ends {
		for p, end := range offsets {
			if p < len(starts[topic]) {
				out[topic] = append(out[topic], extent{starts[topic][p], end})
			}
		}
	}
	return out, nil
}

// lookUp asks for one offset of every partition of some topics. A topic that has gone meanwhile is left out.
func lookUp(ctx context.Context, cl *client.Client, sees client.Isolation, timestampMs int64, topics []client.TopicMetadata) (
	map[string][]record.Offset, error,
) {
	var ask []client.OffsetQuery
	for _, t := range topics {
		for p := range t.Partitions {
			ask = append(ask, client.OffsetQuery{
				Topic: t.Name, Partition: record.Partition(p), TimestampMs: timestampMs, ReadCommitted: sees == client.ReadCommitted,
			})
		}
	}
	out, gone := map[string][]record.Offset{}, map[string]bool{}
	for part := range slices.Chunk(ask, offsetsAtOnce) {
		answers, err := cl.Offsets(ctx, part...)
		if err != nil {
			return nil, refused("the offsets could not be read", err)
		}
		for i, a := range answers {
			switch q := part[i]; {
			case errors.Is(a.Err, fault.UnknownTopicOrPartition):
				gone[q.Topic] = true
			case a.Err != nil:
				what := fmt.Sprintf("the offsets of topic %q, partition %d, could not be read", q.Topic, q.Partition)
				return nil, refused(what, a.Err)
			default:
				out[q.Topic] = append(out[q.Topic], a.Offset)
			}
		}
	}
	for topic := range gone {
		delete(out, topic)
	}
	return out, nil
}

// withoutRestoring separates the topics that a restore fills or withholds, because a request for their offsets would be retried until
// its timeout. Only the text of the error tells them from topics that are electing leaders.
func withoutRestoring(ctx context.Context, cl *client.Client, topics []client.TopicMetadata) ([]client.TopicMetadata, map[string]bool) {
	var ask []client.OffsetQuery
	for _, t := range topics {
		if isLeaderless(t) {
			ask = append(ask, client.OffsetQuery{Topic: t.Name, TimestampMs: client.TimestampEarliest})
		}
	}
	restoring := map[string]bool{}
	for part := range slices.Chunk(ask, offsetsAtOnce) {
		var answers []client.OffsetAnswer
		for try := 0; try < 3 && answers == nil; try++ { // the time may end during a request
			brief, cancel := context.WithTimeout(ctx, time.Second)
			answers, _ = cl.Offsets(brief, part...) // the caller's own request reports errors
			cancel()
		}
		for i, a := range answers {
			restoring[part[i].Topic] = a.Err != nil && strings.Contains(a.Err.Error(), "is being restored")
		}
	}
	return slices.DeleteFunc(slices.Clone(topics), func(t client.TopicMetadata) bool { return restoring[t.Name] }), restoring
}

func isLeaderless(t client.TopicMetadata) bool {
	led := func(p client.PartitionMetadata) bool { return p.Leader != 0 && p.LeaderEpoch != record.NoEpoch } // a guess has no epoch
	return !slices.ContainsFunc(t.Partitions, led)
}

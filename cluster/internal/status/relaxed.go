package status

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
)

// RelaxedTopic is described at cluster.RelaxedTopic.
type RelaxedTopic struct {
	Topic   string
	FlushMs int64
}

// String says what the topic risks.
func (r RelaxedTopic) String() string {
	return fmt.Sprintf("topic %s is not durable when it acknowledges: a power cut may lose its last %d ms (flush.policy=interval)",
		r.Topic, r.FlushMs)
}

// RelaxedOf lists the relaxed topics of a table, by name.
func RelaxedOf(t *placement.Table) []RelaxedTopic {
	if t == nil {
		return nil
	}
	var all []RelaxedTopic
	for _, topic := range t.Topics {
		if ms := topic.Config.FlushMs; ms > 0 && slices.ContainsFunc(topic.Partitions, unreplicated) {
			all = append(all, RelaxedTopic{topic.Name, ms})
		}
	}
	slices.SortFunc(all, func(a, b RelaxedTopic) int { return cmp.Compare(a.Topic, b.Topic) }) // not all topics: the feed asks each second
	return all
}

func unreplicated(p placement.Partition) bool { return len(p.Replicas) == 1 }

// intervalIsIdle reports whether a topic, which may be nil, has flush.policy=interval and a partition on which that has no effect.
func intervalIsIdle(t *placement.Topic) bool {
	return t != nil && t.Config.FlushMs > 0 && slices.ContainsFunc(t.Partitions, func(p placement.Partition) bool { return !unreplicated(p) })
}

// WarnOfIdleIntervals compares tables, not requests: a topic also gains replicas without one, when its cluster grows.
func WarnOfIdleIntervals(log *slog.Logger, old, now *placement.Table) {
	for id, t := range now.ByID {
		if intervalIsIdle(t) && !intervalIsIdle(old.ByID[id]) {
			log.Warn("flush.policy=interval is set on a replicated topic", "topic", t.Name, "why", config.ReplicatedFlushNote)
		}
	}
}

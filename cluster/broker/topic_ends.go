package broker

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// endsWait bounds each round of takeEnds. An unavailable partition delays a growth that long, and then has no known end.
const endsWait = 2 * time.Second

// takeEnds fills in the ends of the topics that are about to grow; see placement.Ends. done runs exactly once.
func (b *Broker) takeEnds(topics []meta.MorePartitions, deadline time.Time, done func()) {
	var queries []OffsetQuery
	ends := map[string]placement.Ends{}
	for i, r := range topics {
		topic, ok := b.Table().Topic(r.Topic)
		if _, twice := ends[r.Topic]; !ok || twice || !r.OnlyEnds && int(r.Count) <= len(topic.Partitions) { // the controller rejects it
			continue
		}
		ends[r.Topic] = placement.Ends{}.Padded(len(topic.Partitions))
		topics[i].Ends, topics[i].EndsOf = ends[r.Topic], topic.ID
		for p := range record.Partition(len(topic.Partitions)) {
			queries = append(queries, OffsetQuery{Topic: r.Topic, Partition: p, Epoch: record.NoEpoch, TimestampMs: TimestampLatest})
		}
	}
	// Before is the high watermark, since a new leader may reuse higher offsets. After is the log end, since acks=1 precedes the commit.
	before := func(q OffsetQuery, a OffsetAnswer) { ends[q.Topic].Before[q.Partition] = a.Offset }
	after := func(q OffsetQuery, a OffsetAnswer) {
		logEnd := a.Offset + record.Offset(a.Uncommitted)
		ends[q.Topic].After[q.Partition] = max(logEnd, ends[q.Topic].Before[q.Partition]) // a deposed leader may have responded
	}
	b.askForEnds(queries, deadline, before, func(answered []OffsetQuery) {
		b.askForEnds(answered, deadline, after, func([]OffsetQuery) { done() })
	})
}

// askForEnds calls found for each known end, and then done with those queries. It leaves most of the time to the growth itself.
func (b *Broker) askForEnds(queries []OffsetQuery, deadline time.Time, found func(OffsetQuery, OffsetAnswer), done func([]OffsetQuery)) {
	if len(queries) == 0 {
		done(nil)
		return
	}
	now, wait := b.c.Now(), endsWait
	if !deadline.IsZero() {
		wait = min(wait, deadline.Sub(now)/4)
	}
	b.cluster().ListOffsets(Who{}, slices.Clone(queries), now.Add(wait), func(answers []OffsetAnswer) {
		var answered []OffsetQuery
		for i, a := range answers {
			if a.Err == nil && !a.EndUnknown {
				found(queries[i], a)
				answered = append(answered, queries[i])
			}
		}
		done(answered)
	})
}

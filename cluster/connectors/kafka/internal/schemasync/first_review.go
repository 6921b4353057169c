package schemasync

// A small topic has caught up long before the next refresh samples it, and a script would take that status for a clean one. So a mirror has
// not caught up until each topic has had its first review, which follows the topic's first records at once:
//
//	the copy has records                              one partition is sampled, and the next round reviews it
//	the original is empty too                         there is nothing to review
//	neither, for firstRecordsTime                     the refreshes take over, so that a stopped topic holds no other back

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const firstRecordsTime = 30 * time.Second

// firstSamples follows the topics up to their first sample. The zero value is empty.
type firstSamples struct {
	taken map[record.TopicID]bool
	since map[record.TopicID]time.Time // when each of the others was first seen
}

// without returns the mirrored topics that are checked, and not among some.
func (s *Syncer) without(some map[record.TopicID]bool) []mirror.Topic {
	return slices.DeleteFunc(slices.Clone(s.env.Target.Logs.Topics()), func(t mirror.Topic) bool {
		return some[t.ID] || !t.Mirrored() || !s.checks(t.Name)
	})
}

// sampleNew samples the topics that have had no sample, and reports whether one of them is now ready for its review. It asks the
// other cluster about a topic when it first sees it, and after that only in a refresh.
func (f *follower) sampleNew(ctx context.Context, inRefresh bool) (ready bool) {
	topics, now := f.without(f.first.taken), f.env.Task.Now()
	if len(topics) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, turnTime)
	defer cancel()
	next := firstSamples{map[record.TopicID]bool{}, map[record.TopicID]time.Time{}} // the status may share the earlier one
	for _, t := range f.env.Target.Logs.Topics() {
		next.taken[t.ID] = f.first.taken[t.ID]
	}
	asks := func(id record.TopicID) bool { return inRefresh || f.first.since[id].IsZero() }
	for _, id := range f.samples.takeFirst(ctx, f.env, topics, asks) {
		next.taken[id] = true
	}
	for _, t := range topics {
		if next.since[t.ID] = now; !f.first.since[t.ID].IsZero() {
			next.since[t.ID] = f.first.since[t.ID]
		}
		next.taken[t.ID] = next.taken[t.ID] || now.Sub(next.since[t.ID]) >= firstRecordsTime
		ready = ready || next.taken[t.ID]
	}
	f.first = next
	return ready
}

// takeFirst samples one partition of each topic. It returns the topics for which that has worked, and those that it asks about and whose
// originals are empty.
func (s *samples) takeFirst(ctx context.Context, env *site.Env, topics []mirror.Topic, asks func(record.TopicID) bool) (
	done []record.TopicID) {
	var parts []mirror.Partition
	for _, t := range topics {
		for n := range t.Partitions {
			parts = append(parts, t.Partition(n))
		}
	}
	if s.topics == nil {
		s.topics = map[string]*topicSample{}
	}
	taken := map[record.TopicID]bool{}
	for i, has := range env.Target.Logs.Ranges(ctx, parts) {
		p := parts[i]
		if taken[p.ID] || has.Start >= has.End || ctx.Err() != nil {
			continue
		}
		if s.topics[p.Topic] == nil || s.topics[p.Topic].id != p.ID {
			s.topics[p.Topic] = s.newTopic(p.ID)
		}
		taken[p.ID] = s.takeCopy(ctx, env, p, has)
	}
	unsampled := slices.DeleteFunc(parts, func(p mirror.Partition) bool { return taken[p.ID] || !asks(p.ID) })
	awaited := map[record.TopicID]bool{}
	if len(unsampled) > 0 {
		for i, o := range site.ListOffsets(ctx, env.Source, unsampled) {
			awaited[unsampled[i].ID] = awaited[unsampled[i].ID] || o.Err != nil || o.Start < o.Stable
		}
	}
	for _, t := range topics {
		if taken[t.ID] || asks(t.ID) && !awaited[t.ID] {
			done = append(done, t.ID)
		}
	}
	return done
}

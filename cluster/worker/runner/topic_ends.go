package runner

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// topicUsed implements capturestate.TopicUsed. It reveals nothing about a topic that the owner may not write.
func (s *taskEnv) topicUsed(ctx context.Context, name string) (bool, error) {
	t, exists := s.ownTopic(name)
	if !exists {
		return false, nil
	}
	ends, err := s.topicEnds(ctx, t)
	return slices.ContainsFunc(ends, func(end record.Offset) bool { return end > 0 }), err
}

func (s *taskEnv) topicEnds(ctx context.Context, t *placement.Topic) ([]record.Offset, error) {
	queries := make([]broker.OffsetQuery, len(t.Partitions))
	for p := range queries {
		queries[p] = latestOf(t, p)
	}
	return request(ctx, s, func(deadline time.Time, done func([]record.Offset, error)) {
		s.Port.ListOffsets(s.who, queries, deadline, func(answers []broker.OffsetAnswer) {
			var ends []record.Offset
			var err error
			for _, a := range answers {
				ends, err = append(ends, a.Offset), cmp.Or(err, a.Err)
			}
			done(ends, s.unlessGone(t, err))
		})
	})
}

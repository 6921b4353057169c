package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Skip is a record that a user has told a sink to dead-letter.
type Skip struct {
	TopicID   string        `json:"topic_id"`
	Partition int           `json:"partition"`
	Offset    record.Offset `json:"offset"`
}

var errSkipped = errors.New("a user has skipped it with millstream connect skip")

func (s *taskEnv) isSkipped(f *fetched) bool {
	return slices.ContainsFunc(s.Errors.Skips, func(k Skip) bool {
		return k.Offset == f.Offset && k.Partition == f.part.number && k.TopicID == f.part.topic.ID.String()
	})
}

func (s *taskEnv) skipAdvice(p *part, offset record.Offset) string {
	return fmt.Sprintf("dead-letter only this record with `millstream connect skip %s %s %d %d`", s.name, p.topic.Name, p.number, offset)
}

// NewSkip checks that a record exists and that a sink has yet to pass it. It reads Port and Task. Error otherwise: fault.InvalidRequest.
func NewSkip(ctx context.Context, l Attempt, at connect.Place) (Skip, error) {
	const hint = "copy the command from the connector's status"
	s := newTaskEnv(l)
	t, ok := s.Port.Table().Topic(at.Topic)
	if !ok || at.Number < 0 || int(at.Number) >= len(t.Partitions) {
		return Skip{}, fault.New(fault.InvalidRequest, "there is no partition %d of topic %.250q", at.Number, at.Topic).WithHint(hint)
	}
	bounds, err := s.look(ctx, t, int(at.Number))
	if err != nil {
		return Skip{}, err
	}
	stored, err := s.committed(ctx, Group(s.name), []broker.CommitOffset{offsetOf(at.Partition, -1)})
	if err != nil {
		return Skip{}, err
	}
	if next := max(0, stored[0].Offset); at.Offset < next || at.Offset >= bounds.End {
		return Skip{}, fault.New(fault.InvalidRequest, "offset %d is not ahead of connector %s: it is at offset %d of %s/%d, which ends at %d",
			at.Offset, s.name, next, t.Name, at.Number, bounds.End).WithHint(hint)
	}
	return Skip{t.ID.String(), int(at.Number), at.Offset}, nil
}

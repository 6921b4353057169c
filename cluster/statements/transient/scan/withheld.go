package scan

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// Withheld returns a warning if an open transaction hides committed records between the ends and the high watermarks, and otherwise "".
//
// Unstable: it is for the engine.
type Withheld func(ctx context.Context, topic broker.Topic, ends, highWatermarks []record.Offset) string

// WarnOfWithheld locates a topic, and warns if its scans will lack committed records. It checks once, and follows PinWhole, if any.
//
// Unstable: it is for the engine.
func (s *Scanner) WarnOfWithheld(ctx context.Context, topic string) error {
	if s.Withheld == nil || s.pinned(topic) != nil {
		return nil
	}
	if err := s.Locate(ctx, topic); err != nil {
		return err
	}
	located := s.located[topic]
	if len(located.highWatermarks) == 0 {
		return nil
	}
	var highWatermarks []record.Offset
	for _, a := range located.highWatermarks {
		highWatermarks = append(highWatermarks, a.Offset)
	}
	located.highWatermarks = nil
	s.located[topic] = located
	if warning := s.Withheld(ctx, s.Topics[topic], s.Ends(topic), highWatermarks); warning != "" {
		s.Owner.Warn(warning)
	}
	return context.Cause(ctx)
}

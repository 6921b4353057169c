package scan

import (
	"cmp"
	"context"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// Withheld may wait while an open transaction hides committed records between the ends and the high watermarks. With moved, the ends have
// to be listed again. warning is "" unless such records may still be hidden.
//
// Unstable: it is for the engine.
type Withheld func(ctx context.Context, topic broker.Topic, ends, highWatermarks []record.Offset) (moved bool, warning string)

// withholding is the result of Withheld for a topic.
type withholding struct {
	highWatermarks []record.Offset
	warning        string
}

// AwaitWithheld locates a topic after the records that Withheld waits for. It checks once, precedes PinWhole and the scans of the topic,
// and blocks. WarnOfWithheld must follow.
//
// Unstable: it is for the engine.
func (s *Scanner) AwaitWithheld(ctx context.Context, topic string) error {
	if _, done := s.withheld[topic]; done || s.Withheld == nil || s.pinned(topic) != nil {
		return nil
	}
	if err := s.Locate(ctx, topic); err != nil {
		return err
	}
	var highWatermarks []record.Offset
	for _, a := range s.located[topic].highWatermarks {
		highWatermarks = append(highWatermarks, a.Offset)
	}
	moved, warning := s.Withheld(ctx, s.Topics[topic], s.Ends(topic), highWatermarks)
	if s.withheld[topic] = (withholding{highWatermarks, warning}); moved {
		s.unpin(topic)
	}
	return cmp.Or(context.Cause(ctx), s.Locate(ctx, topic))
}

// WarnOfWithheld passes on the warning of Withheld, unless PinWhole has meanwhile moved the ends past all that was hidden.
//
// Unstable: it is for the engine.
func (s *Scanner) WarnOfWithheld(topic string) {
	found := s.withheld[topic]
	reached := func(end, highWatermark record.Offset) bool { return end >= highWatermark }
	if found.warning != "" && !slices.EqualFunc(s.Ends(topic), found.highWatermarks, reached) {
		s.Owner.Warn(found.warning)
	}
}

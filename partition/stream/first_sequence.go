package stream

import (
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// skipper makes the empty log of a stream with a first sequence begin at that offset. A sequence thus stays the offset plus one.
type skipper struct {
	to    record.Offset // of the skip in flight; 0: none
	moot  bool          // the log was not empty
	again retry
}

// awaitsSkip reports whether the index must not begin yet, and requests the skip. Publishes wait for the index.
func (c *Core) awaitsSkip() bool {
	s, first := &c.skipper, c.rules().FirstSequence
	if s.to > 0 {
		return true
	}
	if first <= 1 || c.view.End > 0 || s.moot || c.settings.Mirrored {
		return false
	}
	if c.due(s.again.at) {
		s.to = record.Offset(first - 1)
		c.out.Skip = s.to
	}
	return true
}

func (c *Core) onSkipped(err error) {
	s := &c.skipper
	switch code := fault.CodeOf(err); code {
	case fault.None:
		c.see(View{Leads: true, LastStable: s.to, HighWatermark: s.to, End: s.to})
	case fault.ConditionFailed:
		s.moot = true
	case fault.NotLeader, fault.FencedLeaderEpoch:
		c.stop(err)
	default:
		c.trouble = err
		s.again.failed(c.now)
	}
	s.to = 0
}

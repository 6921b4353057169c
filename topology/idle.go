package topology

import (
	"time"

	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// shortestIdle is the minimum for IdleAfter.
const shortestIdle = time.Second

// IdleAfter lets stream time advance while no records arrive. Without it, stream time stops then, and a final result (EmitFinal)
// waits for a record that is newer than its window. With it, a task whose inputs have been silent for longer than after advances
// its stream time with the wall clock. The final result of a window then comes at most the window size plus the grace period plus
// after later than its last record. The same applies to unmatched records of stream-stream left joins, and to schedules by
// StreamTime. Records that arrive for such a window afterwards are late, and counted.
//
// Time during which a task has records to read, is paused or is not running does not count as idle, and a restart starts the wait
// again, so a backlog is never late. after must be at least a second. It should be longer than any pause of the producers while
// they still have older records to send. A bounded run ignores this option.
func IdleAfter(after time.Duration) BuilderOption {
	return builderOption(func(b *Builder) {
		b.idleAfter = after
		if after < shortestIdle {
			b.fault(b.at, "IdleAfter is %s, %s is the least", after, shortestIdle)
		}
	})
}

// wait returns the stream time, in Unix milliseconds, at which an operator has something to do; ok is false for never.
type wait = func() (ms int64, ok bool, err error)

// Due implements plan.Waiting.
func (in *instance) Due() (first time.Time, ok bool, err error) {
	if err := in.followRollback(); err != nil {
		return first, false, err
	}
	note := func(at time.Time) {
		if !ok || at.Before(first) {
			first, ok = at, true
		}
	}
	ms, err := in.firstWait()
	if err != nil {
		return first, false, err
	}
	if ms != watermark.Never {
		note(time.UnixMilli(ms))
	}
	for _, s := range in.schedules {
		if s.by == StreamTime && !s.cancelled && !s.due.IsZero() {
			note(s.due)
		}
	}
	return first, ok, nil
}

// Advance implements plan.Waiting.
func (in *instance) Advance(streamTime time.Time) error {
	if err := in.followRollback(); err != nil {
		return err
	}
	in.within = true
	if streamTime.After(in.streamTime) {
		in.streamTime, in.source = streamTime, nil
	}
	in.recordMs = in.streamMs()
	return in.end()
}

var _ plan.Waiting = (*instance)(nil)

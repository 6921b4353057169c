package topology

import (
	"time"

	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// shortestIdle is the least that IdleAfter takes.
const shortestIdle = time.Second

// IdleAfter lets time go on where no records come. Without it stream time stands still then, and a final result
// (EmitFinal) waits for a record that is newer than its window. With it a task whose inputs have brought nothing for
// longer than after moves its stream time on by itself, as fast as the clock runs. So the final result of a window
// comes at the latest its size, its grace and after later than its last record did; the same goes for left records of
// joins of streams that meet nobody, and for schedules by StreamTime. What comes for such a window afterwards is late,
// and counted.
//
// Time in which a task has records to read, is paused or does not run is no idle time, and a restart begins the wait
// anew: what has piled up meanwhile is not late. after is at least a second; it should be longer than the pauses that
// the producers make while they still have older records to send. A bounded run takes no notice of it.
func IdleAfter(after time.Duration) BuilderOption {
	return builderOption(func(b *Builder) {
		if b.idleAfter = after; after < shortestIdle {
			b.fault(b.at, "IdleAfter is %s, %s is the least", after, shortestIdle)
		}
	})
}

// wait is the stream time, in milliseconds since 1970, at which an operator has something to do; not ok: never.
type wait = func() (ms int64, ok bool, err error)

// Due implements plan.Waiting.
func (in *instance) Due() (first time.Time, ok bool, err error) {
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
	if in.within {
		if err := in.undo(); err != nil {
			return err
		}
	}
	in.within = true
	if streamTime.After(in.streamTime) {
		in.streamTime, in.source = streamTime, nil
	}
	in.recordMs = in.streamMs()
	return in.end()
}

var _ plan.Waiting = (*instance)(nil)

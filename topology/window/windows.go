package window

import (
	"errors"
	"fmt"
	"time"
)

// Windows is how event time is divided. It is a value: Grace and Retention return a changed copy. Durations
// count in whole milliseconds. The zero Windows is not valid; see Check.
type Windows struct {
	size, advance, grace, retention time.Duration
	calendar                        *calendar // nil: all windows have one size
	sliding                         bool
}

// Tumbling returns windows of one size that follow each other without a gap.
func Tumbling(size time.Duration) Windows { return Windows{size: size, advance: size} }

// Hopping returns windows of one size that begin every advance, so that they overlap.
func Hopping(size, advance time.Duration) Windows { return Windows{size: size, advance: advance} }

// Grace lets windows take records for that long after their end, in stream time. Without it that is 0.
func (w Windows) Grace(d time.Duration) Windows {
	w.grace = d
	return w
}

// DefaultRetention is how long the result of a window that is over stays without Retention, in stream time.
const DefaultRetention = 24 * time.Hour

// Retention says how long results stay in the store, where queries, processors and joins of tables read them:
// for that long after the start of their window, in stream time, so that newer records let older results go. It
// does not move the moment from which a window takes no more records; that is the grace. Without it a result
// stays for a day behind the end of its window and the grace. The least is size + grace: then a result is gone as
// soon as its window is over. Sliding windows need their size once more. What a store keeps takes room
// on the disk, or in memory, and in its changelog.
func (w Windows) Retention(d time.Duration) Windows {
	w.retention = d
	return w
}

// Delayed returns the windows for records that an operator upstream has kept for up to d: they stay open, and are kept, that much longer.
func (w Windows) Delayed(d time.Duration) Windows {
	if w.grace += d; w.retention > 0 {
		w.retention += d
	}
	return w
}

// Size is the length of a window. Those of a calendar differ: it is 24 hours, 7 or 31 days for them.
func (w Windows) Size() time.Duration { return w.size }

// Advance is the time between the starts of two windows; see Size for those of a calendar, and Next.
func (w Windows) Advance() time.Duration { return w.advance }

// Wait is the grace.
func (w Windows) Wait() time.Duration { return w.grace }

// Kept is the retention.
func (w Windows) Kept() time.Duration {
	if w.retention == 0 {
		return max(w.size+w.grace+DefaultRetention, w.leastKept())
	}
	return w.retention
}

// leastKept is the least retention. A sliding window may begin as a copy of one that is over.
func (w Windows) leastKept() time.Duration {
	if w.sliding {
		return 2*w.size + w.grace
	}
	return w.size + w.grace
}

// Same reports whether two Windows are alike. The operator == tells calendars apart that are.
func (w Windows) Same(o Windows) bool {
	a, b := w.calendar, o.calendar
	w.calendar, o.calendar = nil, nil
	return w == o && (a == b || a != nil && b != nil && a.rule == b.rule)
}

// Check says everything that is wrong with w.
func (w Windows) Check() error {
	var errs []error
	if w.calendar != nil {
		errs = append(errs, w.calendar.check())
	}
	if apart := w.size - time.Millisecond; w.sliding && apart < time.Millisecond {
		errs = append(errs, fmt.Errorf("records of sliding windows are %s apart, a millisecond is the least", apart))
	} else if w.size < time.Millisecond {
		errs = append(errs, fmt.Errorf("size of windows is %s, a millisecond is the least", w.size))
	}
	if !w.sliding && (w.advance < time.Millisecond || w.advance > w.size) {
		errs = append(errs, fmt.Errorf("windows advance by %s: a millisecond up to their size may be", w.advance))
	}
	if w.grace < 0 {
		errs = append(errs, fmt.Errorf("grace of windows is %s", w.grace))
	}
	if least := w.leastKept(); w.Kept() < least && w.sliding {
		errs = append(errs, fmt.Errorf("sliding windows are kept for %s, %s is the least: twice their size, and the grace",
			w.Kept(), least))
	} else if w.Kept() < least {
		errs = append(errs, fmt.Errorf("windows are kept for %s, %s is the least: their size and grace",
			w.Kept(), least))
	}
	for _, d := range []time.Duration{w.size, w.advance, w.grace, w.retention} {
		if d%time.Millisecond != 0 {
			errs = append(errs, fmt.Errorf("windows count in whole milliseconds, %s is none", d))
		}
	}
	return errors.Join(errs...)
}

// First returns the start of the first window that holds time ms; the others begin at every Next up to ms itself.
// All in milliseconds since 1970; ms is not negative.
func (w Windows) First(ms int64) int64 {
	if w.calendar != nil {
		return w.calendar.at(ms).start
	}
	size, advance := w.size.Milliseconds(), w.advance.Milliseconds()
	return max(ms-size+advance, 0) / advance * advance
}

// Next returns the start of the window behind the one that begins at start.
func (w Windows) Next(start int64) int64 {
	if w.calendar != nil {
		return w.calendar.at(start).end
	}
	return start + w.advance.Milliseconds()
}

// End returns the end of the window that begins at start.
func (w Windows) End(start int64) int64 {
	if w.calendar != nil {
		return w.calendar.at(start).end
	}
	return start + w.size.Milliseconds()
}

// Begins reports whether a window begins at time ms.
func (w Windows) Begins(ms int64) bool {
	start, ok := w.lastAt(ms)
	return ok && start == ms
}

// Over reports whether the window that begins at start takes no more records at a stream time, both in
// milliseconds.
func (w Windows) Over(start, streamTime int64) bool { return streamTime >= w.OverAt(start) }

// OverAt is the first stream time at which the window that begins at start takes no more records.
func (w Windows) OverAt(start int64) int64 { return w.End(start) + w.grace.Milliseconds() }

// LastOver returns the start of the last window that is over at a stream time, and false where none is.
func (w Windows) LastOver(streamTime int64) (start int64, ok bool) {
	if w.calendar == nil {
		return w.lastAt(streamTime - (w.size + w.grace).Milliseconds())
	}
	open, ok := w.lastAt(streamTime - w.grace.Milliseconds())
	if !ok {
		return 0, false
	}
	return w.lastAt(open - 1)
}

// LastExpired returns the start of the last window whose row need not be kept at a stream time, and false
// where there is none.
func (w Windows) LastExpired(streamTime int64) (start int64, ok bool) {
	start, ok = w.lastAt(streamTime - w.Kept().Milliseconds())
	if ok && w.calendar != nil { // a day may be longer than its size
		over, some := w.LastOver(streamTime)
		return min(start, over), some
	}
	return start, ok
}

// lastAt returns the last start that is not behind ms.
func (w Windows) lastAt(ms int64) (start int64, ok bool) {
	switch {
	case ms < 0:
		return 0, false
	case w.calendar != nil:
		return w.calendar.at(ms).start, true
	}
	advance := w.advance.Milliseconds()
	return ms / advance * advance, true
}

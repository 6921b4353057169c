package topology

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

var _ watermark.Instance = (*instance)(nil)

// watermarks is an instance's state for a task that holds its stream time back.
type watermarks struct {
	limitMs  int64   // records advance stream time no further
	newest   []int64 // by ID of a source
	beyondMs int64   // the newest time of a record that was beyond the limit
	recordMs int64   // the time of the record that is being processed

	// chained means that an operator may pass an old record to one that uses stream time, so time must not jump over due timers.
	chained   bool
	resumedMs int64 // an earlier task attempt has read ahead up to here, so there are no stops
	stops     stops

	inTimers bool
	pending  []wait // the oldest time that an operator may still send to a sink
	shifts   []*shift
	shiftMs  int64 // of an earlier task attempt
}

func newWatermarks(b *Builder) watermarks {
	return watermarks{
		limitMs: watermark.Never, newest: slices.Repeat([]int64{watermark.None}, len(b.nodes)), chained: b.chained,
		beyondMs: watermark.None, recordMs: watermark.None, resumedMs: watermark.None,
	}
}

// awaits records that n waits for stream time. due returns when its first record is emitted, which is then at most delay old.
func (in *instance) awaits(n *node, due wait, delay time.Duration) {
	in.waits = append(in.waits, due)
	if !n.toSink {
		return
	}
	in.pending = append(in.pending, func() (int64, bool, error) {
		ms, ok, err := due()
		return ms - delay.Milliseconds(), ok, err
	})
}

// newestTime is the highest event time that the task has seen.
func (in *instance) newestTime() time.Time {
	if in.beyondMs > in.streamMs() {
		return time.UnixMilli(in.beyondMs)
	}
	return in.streamTime
}

// InTimers implements watermark.Instance.
func (in *instance) InTimers() bool { return in.inTimers }

// Limit implements watermark.Instance.
func (in *instance) Limit(ms int64) { in.limitMs = ms }

// Newest implements watermark.Instance.
func (in *instance) Newest(source *plan.Node) int64 { return in.newest[source.ID] }

// Resume implements watermark.Instance.
func (in *instance) Resume(source *plan.Node, newestMs, shiftMs int64) {
	in.shiftMs = shiftMs
	if newestMs == watermark.None {
		return
	}
	if in.tooFar(time.UnixMilli(newestMs)) {
		newestMs = in.rt.Now().UnixMilli()
	}
	in.newest[source.ID], in.resumedMs = newestMs, max(in.resumedMs, newestMs)
	if in.calls == nil { // otherwise the calls may be holding stream time back
		in.beyondMs = in.resumedMs
	}
}

// Approach implements watermark.Instance. A step ends where a few thousand records have become due, so that what it emits and deletes
// fits into memory.
func (in *instance) Approach(ms int64) (reached bool, err error) {
	if err := in.followRollback(); err != nil {
		return false, err
	}
	now := in.streamMs()
	to := min(ms, in.stops.after(now))
	if in.chained || now < in.resumedMs {
		due, err := in.firstWait()
		if err != nil {
			return false, err
		}
		if due > now {
			to = min(to, due)
		}
	}
	if in.calls != nil && in.calls.holdsBack(time.UnixMilli(ms), nil, 0) {
		return true, in.Advance(in.streamTime)
	}
	return to == ms, in.Advance(time.UnixMilli(to))
}

// firstWait is the stream time at which the first operator has something to emit.
func (in *instance) firstWait() (int64, error) { return earliest(in.waits) }

func earliest(waits []wait) (first int64, err error) {
	first = watermark.Never
	for _, w := range waits {
		ms, ok, err := w()
		if err != nil {
			return first, err
		}
		if ok {
			first = min(first, ms)
		}
	}
	return first, nil
}

// passDue advances stream time from one due timer to the next, as long as they are before ms.
func (in *instance) passDue(ms int64) error {
	for in.calls == nil || len(in.calls.holding) == 0 {
		due, err := in.firstWait()
		if err != nil || due >= ms || due <= in.streamMs() {
			return err
		}
		in.streamTime, in.source = time.UnixMilli(due), nil
		if err := in.runTimers(due); err != nil {
			return err
		}
	}
	return nil
}

// Pending implements watermark.Instance.
func (in *instance) Pending() (int64, error) {
	if err := in.followRollback(); err != nil {
		return watermark.Never, err
	}
	first, err := earliest(in.pending)
	if in.calls != nil {
		first = min(first, in.calls.oldestTime())
	}
	return first, err
}

// Shift implements watermark.Instance.
func (in *instance) Shift() int64 {
	most := watermark.None
	for _, s := range in.shifts {
		if s.newestMs != watermark.None {
			most = max(most, s.ms)
		}
	}
	if most == watermark.None {
		return in.shiftMs
	}
	return most
}

// shift is how much older a sink's newest record was than the input that it was derived from.
type shift struct{ newestMs, ms int64 }

func (in *instance) newShift() *shift {
	s := &shift{newestMs: watermark.None}
	in.shifts = append(in.shifts, s)
	return s
}

// wrote records the time of a sink's record. A time that is too far ahead is ignored, as readers ignore it.
func (in *instance) wrote(s *shift, t time.Time) {
	if ms := t.UnixMilli(); ms >= s.newestMs && in.recordMs != watermark.None && !in.tooFar(t) {
		s.newestMs, s.ms = ms, in.recordMs-ms
	}
}

// One in stopRecords of the records beyond the limit is sampled as a stop. At maxStops, every second stop is dropped.
const (
	stopRecords = 4096
	maxStops    = 4096
)

// stops is a sample of the event times of the records that stream time has still to pass.
type stops struct {
	times   []int64 // ascending
	records int     // since the last sample
	halved  int     // how often the sample was halved
}

func (s *stops) note(ms int64) {
	s.records++
	if s.records < stopRecords<<s.halved {
		return
	}
	at, _ := slices.BinarySearch(s.times, ms)
	s.times, s.records = slices.Insert(s.times, at, ms), 0
	if len(s.times) < maxStops {
		return
	}
	for i := range maxStops / 2 {
		s.times[i] = s.times[2*i+1]
	}
	s.times, s.halved = s.times[:maxStops/2], s.halved+1
}

// after returns the first stop after a time, or Never.
func (s *stops) after(ms int64) int64 {
	at, _ := slices.BinarySearch(s.times, ms+1)
	s.times = s.times[at:]
	if len(s.times) == 0 {
		s.halved = 0
		return watermark.Never
	}
	return s.times[0]
}

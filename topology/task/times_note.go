package task

import (
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/watermark"
)

// The event-time fields of the commit metadata, besides the stream time, in milliseconds. Each is omitted when it has its
// default, so that the metadata of earlier builds is read the same way. They follow the run, and precede the unfinished offset.
const (
	newestNote  = " newest="  // default: the stream time; empty: no record has arrived
	pendingNote = " pending=" // default: nothing is pending
	shiftNote   = " shift="   // default: 0
	hopsNote    = " hops="    // default: 0; a count
)

// encodeTimes writes the times of an input.
func encodeTimes(t watermark.Times, streamMs int64) string {
	var b strings.Builder
	if t.NewestMs != streamMs {
		if b.WriteString(newestNote); t.NewestMs != watermark.None {
			b.WriteString(strconv.FormatInt(t.NewestMs, 10))
		}
	}
	if t.PendingMs != watermark.Never {
		b.WriteString(pendingNote + strconv.FormatInt(t.PendingMs, 10))
	}
	if t.ShiftMs != 0 {
		b.WriteString(shiftNote + strconv.FormatInt(t.ShiftMs, 10))
	}
	if t.Hops != 0 {
		b.WriteString(hopsNote + strconv.Itoa(t.Hops))
	}
	return b.String()
}

// decodeTimes reads the times in the commit metadata, and its stream time.
func decodeTimes(note string) (t watermark.Times, streamMs int64) {
	streamMs = watermark.None
	if at, _, _ := decodeNote(note); !at.IsZero() {
		streamMs = at.UnixMilli()
	}
	field := func(name string, absent, empty int64) int64 {
		_, rest, ok := strings.Cut(note, name)
		if !ok {
			return absent
		}
		digits, _, _ := strings.Cut(rest, " ")
		if ms, err := strconv.ParseInt(digits, 10, 64); err == nil {
			return ms
		}
		return empty
	}
	return watermark.Times{
		NewestMs: field(newestNote, streamMs, watermark.None), PendingMs: field(pendingNote, watermark.Never, watermark.Never),
		ShiftMs: field(shiftNote, 0, 0), Hops: int(field(hopsNote, 0, 0)),
	}, streamMs
}

// ReadProgress converts a committed offset and its metadata for a watermark.Tracker. run is that of the tracker's application, or
// nil.
func ReadProgress(into *watermark.Progress, committed record.Offset, note string, run *Run) {
	into.Next, into.Bound = Finished(note, committed), noBound
	into.Times, _ = decodeTimes(note)
	if n := decodeRunNote(note); run != nil && n.number == run.number {
		into.Bound = n.to
	}
}

// keepTimes records in a snapshot the times that readers of the task's outputs need.
func (c *Core) keepTimes(s *snapshot) error {
	s.times = make([]string, len(c.inputs))
	if c.time.inst == nil {
		return nil
	}
	pending, err := c.time.inst.Pending()
	streamMs := watermark.None
	if !s.clock.StreamTime.IsZero() {
		streamMs = s.clock.StreamTime.UnixMilli()
	}
	for i, in := range c.inputs {
		t := watermark.Times{NewestMs: c.newestOf(in), PendingMs: pending, ShiftMs: c.time.inst.Shift()}
		if c.mailbox != nil {
			t.Hops = c.mailbox.Hops()
		}
		s.times[i] = encodeTimes(t, streamMs)
	}
	return err
}

// notePending forces a commit of the pending time if metadata from an earlier build lacks it.
func (c *Core) notePending() error {
	if c.time.inst == nil {
		return nil
	}
	pending, err := c.time.inst.Pending()
	for _, in := range c.inputs {
		in.dirty = in.dirty || in.there && pending != watermark.Never && !strings.Contains(in.noted, pendingNote)
	}
	return err
}

// Uncommitted reports whether Flush would commit something.
func (c *Core) Uncommitted() bool { return c.phase == phaseRunning && c.dirty() }

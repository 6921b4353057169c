package offload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	maxFindings   = 5 // of a partition; further ones are only logged
	scrubAttempts = 3 // before a segment with a transient error is passed over
)

// ScrubTimes paces the scrub of one partition, in milliseconds. The node limits the rate of all together.
type ScrubTimes struct {
	PassMs    int64 // the least time between the starts of two passes
	RecheckMs int64 // before the first pass, and between two reads of a Finding
}

// Finding is an object that the scrub could neither read nor replace, or adjacent ones that the audit could not read.
type Finding struct {
	Err  error // names the object and its offsets
	Lost bool  // it is missing or damaged; otherwise it may be whole, but is archived or lacks its key

	cause     error
	from, end record.Offset
	checkedMs int64
}

func newFinding(from, end record.Offset, cause error) Finding {
	return Finding{
		Err:  fmt.Errorf("offsets %d to %d cannot be read from the object store: %w", from, end-1, cause),
		Lost: lost(cause), cause: cause, from: from, end: end,
	}
}

// scrub verifies one segment in each job. No position is stored, so a pass begins at a random offset and wraps around: leaders that
// change often still cover the whole log. With offsets [0, 90) it may read [40, 90), and then [0, 40).
type scrub struct {
	nextPassMs int64
	at, end    record.Offset // what is left of this part of the pass
	wrapTo     record.Offset // the end of the second part; 0 once that has begun
	attempts   int
	suspects   []record.Offset // see loadSuspects; they come first

	findings  []Finding // the one that was checked longest ago first; replaced, never modified
	overflow  bool      // there were more, so another pass follows when these are resolved
	rechecked bool      // in the last job: rechecks take turns with the pass
}

// updateScrub follows the list, and begins a pass when it is time.
func (t *Task) updateScrub() {
	s := &t.scrub
	if t.list.Empty() {
		*s = scrub{}
		return
	}
	start, end := t.list.Start, t.list.End()
	if gone := func(f Finding) bool { return f.end <= start || f.from >= end }; slices.ContainsFunc(s.findings, gone) {
		s.findings = slices.DeleteFunc(slices.Clone(s.findings), gone)
	}
	if s.nextPassMs == 0 || s.overflow && len(s.findings) == 0 {
		s.nextPassMs, s.overflow = t.NowMs+t.p.Scrub.RecheckMs, false
	}
	if s.at, s.end = max(s.at, start), min(s.end, end); s.at >= s.end {
		s.at, s.end, s.wrapTo = start, min(s.wrapTo, end), 0
	}
	if s.at >= s.end && t.NowMs >= s.nextPassMs {
		s.at = start + record.Offset(rand.New(rand.NewPCG(uint64(t.NowMs), 0)).Int64N(int64(end-start)))
		s.end, s.wrapTo, s.nextPassMs = end, s.at, t.NowMs+t.p.Scrub.PassMs
	}
}

func (t *Task) recheckDue() bool {
	return len(t.scrub.findings) > 0 && t.NowMs-t.scrub.findings[0].checkedMs >= t.p.Scrub.RecheckMs
}

func (t *Task) wantsScrub() bool {
	return t.Blocked == nil && t.survey.clean && (t.scrub.at < t.scrub.end || t.recheckDue() || len(t.scrub.suspects) > 0)
}

func (t *Task) scrubDue() bool { return t.MayScrub && t.wantsScrub() }

func (t *Task) scrubSegment(ctx context.Context) error {
	s, at := &t.scrub, t.scrub.at
	if len(s.suspects) > 0 {
		return t.checkSuspect(ctx)
	}
	if s.rechecked = t.recheckDue() && (!s.rechecked || s.at >= s.end); s.rechecked {
		at = max(s.findings[0].from, t.list.Start)
	}
	entry, cause := t.verifyAt(ctx, at)
	t.done.ScrubbedBytes = max(entry.Size, 1)
	if s.attempts++; transient(cause) && s.attempts < scrubAttempts {
		return cause
	}
	if s.attempts = 0; !s.rechecked {
		s.at, s.wrapTo = entry.End, min(s.wrapTo, entry.Base)
	}
	var err error
	switch from := max(entry.Base, t.list.Start); {
	case transient(cause):
		t.p.Logger.Warn("scrub skips a remote segment", "offset", from, "err", cause)
		return cause
	case !unusable(cause) || !t.copies() || entry.End <= t.list.Local:
	case entry.IsPage():
		err = t.withdrawIfLost(ctx, max(from, t.list.Local), cause)
	default:
		if err = t.uploadAgain(ctx, entry, cause); err == nil {
			cause = nil
		}
	}
	if t.noteFinding(entry, cause); cause != nil && !s.rechecked {
		t.markSuspect(ctx, entry)
	}
	return err
}

// transient reports whether an error says nothing about the object that was read.
func transient(err error) bool {
	return err != nil && !unreadable(err) && !errors.Is(err, objectstore.ErrDenied)
}

// verifyAt verifies the segment that holds an offset, and returns it, or the page on the way to it that cannot be read.
func (t *Task) verifyAt(ctx context.Context, o record.Offset) (tiered.Segment, error) {
	entry, err := t.segmentAt(t.loader(ctx), o)
	if err == nil {
		err = t.verify(ctx, entry)
	}
	return entry, err
}

func (t *Task) segmentAt(load tiered.Loader, o record.Offset) (tiered.Segment, error) {
	entry := tiered.After(t.list.Segments, o)[0]
	for entry.IsPage() {
		inner, err := load(entry)
		if err != nil {
			return entry, err
		}
		entry = tiered.After(inner, o)[0]
	}
	return entry, nil
}

// noteFinding replaces what is known about the offsets of an entry. cause is nil if they can be read.
func (t *Task) noteFinding(entry tiered.Segment, cause error) {
	s, before := &t.scrub, len(t.scrub.findings)
	s.findings = slices.DeleteFunc(slices.Clone(s.findings), func(f Finding) bool { return f.from < entry.End && entry.Base < f.end })
	if cause == nil {
		return
	}
	f := newFinding(entry.Base, entry.End, cause)
	f.checkedMs = t.NowMs
	if len(s.findings) == before {
		t.p.Logger.Error("scrub cannot read a remote segment", "offset", f.from, "err", f.Err)
	}
	if len(s.findings) < maxFindings {
		s.findings = append(s.findings, f)
	} else {
		s.overflow = true
	}
}

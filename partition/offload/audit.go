package offload

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// maxAudited is how many footers one job reads.
const maxAudited = 64

// audit finds the segments that another copy of the cluster has deleted, or whose key was removed. The scrub would take weeks for that,
// and stops during a conflict. A pass reads only footers, without a rate, and joins neighbours: if [0, 4) and [4, 8) are missing, it
// finds [0, 8).
//
// A pass begins with each Conditions.AuditTrigger, and when a sample contradicts the last pass. A sample reads the first segment of each
// finding, and the oldest one, which retention deletes first. Samples are only taken during a conflict, and while there are findings.
// A new leader also begins a pass if it cannot open a segment that an earlier one has marked, since the scrub may be off.
type audit struct {
	trigger   int64         // of the last pass
	at, end   record.Offset // what is left of it
	sampledMs int64
	findings  []Finding       // ascending
	suspects  []record.Offset // see loadSuspects
}

func (t *Task) auditDue() bool {
	a := &t.audit
	if t.list.Empty() {
		*a = audit{trigger: t.AuditTrigger}
		return false
	}
	if t.AuditTrigger != 0 && t.AuditTrigger != a.trigger {
		t.beginAudit()
	}
	a.at, a.end = max(a.at, t.list.Start), min(a.end, t.list.End())
	a.findings = slices.DeleteFunc(a.findings, func(f Finding) bool { return f.end <= t.list.Start || f.from >= t.list.End() })
	sampleDue := (t.InConflict || len(a.findings) > 0) && t.NowMs-a.sampledMs >= t.p.Scrub.RecheckMs
	return (t.Blocked == nil && t.survey.clean || t.InConflict) && (a.at < a.end || sampleDue || len(a.suspects) > 0)
}

func (t *Task) beginAudit() {
	t.audit = audit{trigger: t.AuditTrigger, at: t.list.Start, end: t.list.End(), sampledMs: t.NowMs}
}

func (t *Task) auditSegments(ctx context.Context) error {
	a, load := &t.audit, t.loader(ctx)
	if len(a.suspects) > 0 {
		return t.openSuspect(ctx, load)
	}
	if a.at >= a.end {
		return t.sample(ctx, load)
	}
	for n := 0; n < maxAudited && a.at < a.end; n++ {
		entry, cause := t.openAt(ctx, load, a.at)
		if cause != nil && !unreadable(cause) {
			return cause
		}
		if a.at = entry.End; cause != nil {
			t.noteAudited(ctx, entry, cause)
		}
	}
	return nil
}

// openSuspect takes the oldest segment for a suspect that has expired, because only the first of adjacent ones has a marker.
func (t *Task) openSuspect(ctx context.Context, load tiered.Loader) error {
	a := &t.audit
	switch _, err := t.openAt(ctx, load, min(max(a.suspects[0], t.list.Start), t.list.End()-1)); {
	case err == nil:
		a.suspects = a.suspects[1:]
	case unreadable(err):
		t.beginAudit()
	default:
		return err
	}
	return nil
}

func (t *Task) noteAudited(ctx context.Context, entry tiered.Segment, cause error) {
	a := &t.audit
	t.p.Logger.Error("a remote segment cannot be read", "offset", entry.Base, "err", cause)
	if n := len(a.findings) - 1; n >= 0 && a.findings[n].end == entry.Base && a.findings[n].Lost == lost(cause) {
		a.findings[n] = newFinding(a.findings[n].from, entry.End, a.findings[n].cause)
		return
	}
	a.findings = append(a.findings, newFinding(entry.Base, entry.End, cause))
	if t.Blocked == nil && t.survey.clean && len(a.findings) <= maxFindings {
		t.markSuspect(ctx, entry)
	}
}

func (t *Task) sample(ctx context.Context, load tiered.Loader) error {
	a := &t.audit
	expected := a.named()
	if len(expected) == 0 || expected[0].from > t.list.Start {
		expected = append(expected, Finding{from: t.list.Start})
	} else if end := expected[0].end; t.InConflict && end < t.list.End() && (len(expected) == 1 || expected[1].from > end) {
		expected = append(expected, Finding{from: end}) // the other copy's retention goes on here
	}
	for _, f := range expected {
		_, cause := t.openAt(ctx, load, max(f.from, t.list.Start))
		if cause != nil && !unreadable(cause) {
			return cause
		}
		if (cause == nil) != (f.cause == nil) {
			t.beginAudit()
			break
		}
	}
	a.sampledMs = t.NowMs
	return nil
}

// named returns a copy of the findings that are reported.
func (a *audit) named() []Finding {
	return slices.Clone(a.findings[:min(len(a.findings), maxFindings)])
}

// openAt reads the footer of the segment that holds an offset. An unusable one whose records are local is no error: it is uploaded
// again before its release.
func (t *Task) openAt(ctx context.Context, load tiered.Loader, o record.Offset) (tiered.Segment, error) {
	entry, err := t.segmentAt(load, o)
	if err == nil {
		_, err = segmentfile.Open(ctx, t.p.Objects, entry.Ref())
	}
	if unusable(err) && o >= t.list.Local {
		err = nil
	}
	return entry, err
}

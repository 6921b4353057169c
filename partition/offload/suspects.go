package offload

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

// A Finding outlasts its term as a marker, whose name is the last offset of the object. The next leader reads these suspects before its
// pass, and reports only what it finds itself. So an outdated marker costs one read.

// SuspectsDir is the prefix of the markers of all partitions. The next part of a key is the topic's id.
func SuspectsDir(clusterID string) string { return tiered.ClusterDir(clusterID) + "suspects/" }

func (t *Task) suspectsDir() string {
	return SuspectsDir(t.p.ClusterID) + t.p.Partition.String() + "/"
}

func (t *Task) suspectKey(o record.Offset) string {
	return t.suspectsDir() + strconv.FormatInt(int64(o), 10)
}

func (t *Task) markSuspect(ctx context.Context, entry tiered.Segment) {
	err := objectstore.PutBytes(ctx, t.p.Objects, t.suspectKey(entry.End-1), []byte(entry.Key()))
	if err != nil && !errors.Is(err, objectstore.ErrDenied) { // a locked bucket has it from an earlier pass
		t.p.Logger.Warn("scrub cannot mark a segment for the next leader", "offset", entry.Base, "err", err)
	}
}

func (t *Task) loadSuspects(ctx context.Context) error {
	if t.scrub.suspects = nil; t.list.Empty() && t.list.Revision <= 1 { // it never had a segment
		return nil
	}
	for object, err := range t.p.Objects.List(ctx, t.suspectsDir()) {
		if err != nil {
			return err
		}
		if o, err := strconv.ParseInt(strings.TrimPrefix(object.Key, t.suspectsDir()), 10, 64); err == nil {
			t.scrub.suspects = append(t.scrub.suspects, record.Offset(o))
		} else {
			t.garbage.marked = true
		}
	}
	t.audit.suspects = slices.Clone(t.scrub.suspects)
	return nil
}

// Suspect has the scrub read the segments with these offsets first. It does not block.
func (t *Task) Suspect(offsets []record.Offset) {
	for _, o := range offsets {
		if s := &t.scrub; len(s.suspects) < maxFindings && !slices.Contains(s.suspects, o) {
			s.suspects = append(s.suspects, o)
		}
	}
}

// checkSuspect turns the first suspect into a Finding, or removes its marker.
func (t *Task) checkSuspect(ctx context.Context) (cause error) {
	s, at := &t.scrub, t.scrub.suspects[0]
	var entry tiered.Segment
	if t.list.Start <= at && at < t.list.End() {
		entry, cause = t.verifyAt(ctx, at)
		t.done.ScrubbedBytes = max(entry.Size, 1)
	}
	if s.attempts++; transient(cause) && s.attempts < scrubAttempts {
		return cause
	}
	switch s.attempts, s.suspects = 0, s.suspects[1:]; {
	case transient(cause):
		return cause
	case cause != nil:
		t.noteFinding(entry, cause)
		t.markSuspect(ctx, entry)
	default:
		_ = t.p.Objects.Delete(ctx, t.suspectKey(at)) // otherwise the next leader does
	}
	return nil
}

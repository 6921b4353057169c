package nats

// A bucket that is being written nearly always lags, and align leaves it alone. So its follower lists the original, copies up to the end
// of that list, and then removes the rest. The copy then has what the original had at one moment, unless the source has replaced one of
// the new messages before it was read:
//
//	here      3 4 5          listed    3 . . 6 7
//	copied    3 4 5 6 7      4 and 5 are removed
//	or        3 4 5 . 7      6 may have been the successor of 4, so nothing is removed this time

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// A follower copies only so much for an alignment, since it is not throttled meanwhile.
	maxCatchUpSequences, maxCatchUpBytes = 10_000, 4 << 20
	// postponementTime is how long a bucket's deletions wait before the status says so.
	postponementTime = time.Minute
)

func (f *follower) alignLagging(ctx context.Context) error {
	c := f.copy
	if f.now.State != mirror.StateFollowing {
		return nil
	}
	if f.postpone(); !c.original.listsGaps() || c.original.end()-c.end > maxCatchUpSequences {
		return nil
	}
	if err := c.look(ctx, true); err != nil {
		return err
	}
	first, added := c.original.first(), stream.Span{From: c.end, To: c.original.end()}
	kept, listed := keptSpans(c.original, added.To)
	c.original.State.Deleted = nil
	for most := f.now.CopiedBytes + maxCatchUpBytes; listed && c.end < added.To && f.now.CopiedBytes < most; {
		before := c.end
		if err := f.copyPage(ctx, added.To); err != nil || c.end == before {
			return err
		}
	}
	if !listed || c.end != added.To {
		return nil
	}
	isOutrun := false
	check := stream.Align{Span: added, Kept: spansFrom(kept, added.From), DryRun: true}
	if err := c.keep(ctx, check, func([]record.Offset) error { isOutrun = true; return nil }); err != nil || isOutrun {
		return err
	}
	if err := c.keep(ctx, stream.Align{Span: stream.Span{To: added.To}, Kept: kept}, nil); err != nil {
		return err
	}
	f.postponedAt = time.Time{}
	return c.trim(ctx, min(first, c.end))
}

// spansFrom returns a copy of ascending spans without the offsets before from.
func spansFrom(spans []stream.Span, from record.Offset) []stream.Span {
	at := slices.IndexFunc(spans, func(s stream.Span) bool { return s.To > from })
	if at < 0 {
		return nil
	}
	rest := slices.Clone(spans[at:])
	rest[0].From = max(rest[0].From, from)
	return rest
}

func (f *follower) postpone() {
	if f.postponedAt.IsZero() {
		f.postponedAt = f.task.Now()
	}
}

func (f *follower) warnOfPostponement() {
	if !f.postponedAt.IsZero() && f.task.Now().Sub(f.postponedAt) > postponementTime {
		f.now.warnings = append(f.now.warnings, fmt.Sprintf("stream %s: the copy has lagged since %s, so it may still have messages that the "+
			"source has deleted; they are removed when the writes pause, or at the promotion", f.name, f.postponedAt.UTC().Format(time.RFC3339)))
	}
}

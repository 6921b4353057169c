package nats

// A copy rejects purges and deletions, but not an erasure, nor a consumer that takes from a work queue. Its follower therefore looks for
// messages that only the original has. If the source lists its gaps, the copy is aligned first, and then a lower count shows that there
// are some; a bucket that lags is compared whatever its count. Otherwise the counts prove little, so the original is read, a second at a
// time, whenever the copy has removed messages.

import (
	"context"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
)

type lackSearch struct {
	dueAt time.Time
	found error // by the last search

	// For an original that is read.
	next  record.Offset // where the pass goes on; 0 if none has begun
	began int64         // how many messages the copy had removed when this pass began
	clean int64         // the same for the last pass that found nothing

	isLong bool // this pass, or else the last, has needed more than one reading
}

func (f *follower) warnOfLacks(ctx context.Context) error {
	c, s := f.copy, &f.lacks
	count, _, err := f.site.target.Streams.Count(ctx, c.topic)
	if err != nil {
		return err
	}
	isShort := count+int64(c.original.end()-c.end) < int64(c.original.State.Msgs)
	isListed, removed := c.original.listsGaps(), int64(c.end)-count
	if isListed && !isShort && !c.bucketLags() {
		s.found, s.next, s.isLong = nil, 0, false
		return nil
	}
	if began := f.task.Now(); !began.Before(s.dueAt) {
		if isListed {
			isListed, err = s.compare(ctx, c)
		}
		if !isListed && err == nil {
			until := began.Add(readingTime)
			more := func(bytes int) bool { return f.throttle(ctx, bytes) == nil && f.task.Now().Before(until) }
			err = s.read(ctx, c, removed, more)
		}
		s.dueAt = began.Add(alignShare * f.task.Now().Sub(began))
	}
	mayExpire := c.original.config.MaxAge > 0 || c.original.config.AllowMsgTTL // then the counts differ as a matter of course
	switch {
	case s.found != nil:
		f.now.warnings = append(f.now.warnings, fmt.Sprintf("stream %s: %v", f.name, s.found))
	case isShort && !isListed && !mayExpire: // the reading may take long to get there
		f.now.warnings = append(f.now.warnings, fmt.Sprintf("stream %s: the copy lacks messages, which `millstream mirror verify %s %[1]s` "+
			"names; delete them at the source too, or run `millstream topic delete %[1]s` to copy the stream anew", f.name, f.task.Connector))
	case s.next > 0 || s.isLong && removed != s.clean:
		f.now.warnings = append(f.now.warnings, fmt.Sprintf("stream %s has too many gaps for the source to list, so it is still being "+
			"compared: whether the copy lacks messages is not known yet from sequence %d on; `millstream mirror verify %s %[1]s` and the "+
			"promotion compare them all", f.name, s.next+1, f.task.Connector))
	}
	return err
}

// compare reports whether the source has listed its gaps.
func (s *lackSearch) compare(ctx context.Context, c *streamCopy) (isListed bool, _ error) {
	if err := c.look(ctx, true); err != nil {
		return true, err
	}
	kept, isListed := keptSpans(c.original, c.end)
	if c.original.State.Deleted = nil; !isListed {
		return false, nil
	}
	first := noLack
	err := c.keep(ctx, stream.Align{Span: stream.Span{To: c.end}, Kept: kept, DryRun: true}, c.firstLack(ctx, &first))
	if err == nil {
		s.found, s.next, s.isLong = c.lackAt(first), 0, false
	}
	return true, err
}

// read goes on with a pass until more returns false. It stays before a message that the copy lacks, until the source has removed that.
// removed is how many messages the copy has removed.
func (s *lackSearch) read(ctx context.Context, c *streamCopy, removed int64, more func(bytes int) bool) error {
	if s.next == 0 {
		if removed == s.clean && s.found == nil {
			return nil
		}
		s.began, s.isLong = removed, false
	}
	first := noLack
	next, err := c.keepRead(ctx, s.next, reading{lacking: c.firstLack(ctx, &first), more: more, dryRun: true})
	switch {
	case first != noLack:
		s.found, s.next = c.lackAt(first), first
	case err != nil && next == s.next:
	case next < c.end:
		s.found, s.next, s.isLong = nil, next, true
	default:
		s.found, s.next, s.clean = nil, 0, s.began
	}
	return err
}

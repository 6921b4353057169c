package nats

// Removals are not in a stream's sequence of messages, so a mirror finds them by comparing: it lists what the original has below the end
// of the copy, and the copy's stream removes the rest. A task does that when the counts differ, and a promotion always.

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// maxListedDeletions is how many gaps a stream may have for the source to list them. Beyond that its messages are read instead.
	maxListedDeletions = 1_000_000
	spansAtOnce        = 10_000
	// expirySlack covers the difference between this node's clock and that of the stream's leader here.
	expirySlack = 2 * time.Second
)

func (o *original) listsGaps() bool { return o.State.NumDeleted <= maxListedDeletions }

// keptSpans returns the offsets below end at which the original has messages. ok is false if its description does not tell.
func keptSpans(o *original, end record.Offset) (kept []stream.Span, ok bool) {
	deleted, at := slices.Sorted(slices.Values(o.State.Deleted)), o.first()
	if o.State.Msgs == 0 {
		return nil, true
	}
	if uint64(o.end()-at) != o.State.Msgs+uint64(len(deleted)) {
		return nil, false
	}
	for _, sequence := range append(deleted, o.State.LastSeq+1) {
		gap := record.Offset(sequence) - 1
		if gap < at || gap > o.end() {
			return nil, false
		}
		if at < min(gap, end) {
			kept = append(kept, stream.Span{From: at, To: min(gap, end)})
		}
		at = gap + 1
	}
	return kept, true
}

// align removes here what the original no longer has, and reports whether that is complete. With lacking it reads the whole stream if it
// must, and passes on the offsets that only the original has.
//
// A bucket that lags is left as it is: the source may have replaced a value with one that is not copied yet, and the key would vanish.
func (c *streamCopy) align(ctx context.Context, lacking func([]record.Offset) error) (complete bool, _ error) {
	if err := c.look(ctx, c.original.listsGaps()); err != nil {
		return false, err
	}
	kept, listed := keptSpans(c.original, c.end)
	c.original.State.Deleted = nil
	if c.bucketLags() {
		return false, nil
	}
	start, readTo := min(c.original.first(), c.end), record.Offset(-1)
	var err error
	switch {
	case listed:
		err = c.keep(ctx, stream.Align{Span: stream.Span{To: c.end}, Kept: kept}, lacking)
	case lacking != nil:
		readTo, err = c.keepRead(ctx, 0, reading{lacking: lacking, more: func(int) bool { return true }})
	default:
		err = c.keep(ctx, stream.Align{Span: stream.Span{To: start}}, nil)
	}
	if err == nil {
		err = c.trim(ctx, start)
	}
	return listed || readTo == c.end, err
}

func (c *streamCopy) trim(ctx context.Context, start record.Offset) error {
	if start <= 0 {
		return nil
	}
	return c.target.Logs.Trim(ctx, c.topic.Partition(0), start)
}

// reading holds the options of keepRead.
type reading struct {
	lacking func([]record.Offset) error // gets the offsets that only the original has; may be nil
	more    func(bytes int) bool        // whether to go on after a page
	dryRun  bool                        // removes nothing, which is safe even where a bucket lags
}

// keepRead finds the kept offsets from one on by reading the messages, and returns how far it has come. Unless it is a dry run,
// it ends early where a bucket lags.
func (c *streamCopy) keepRead(ctx context.Context, from record.Offset, r reading) (record.Offset, error) {
	var kept []stream.Span
	for at, goOn := from, true; at < c.end && goOn; {
		p, err := c.read(ctx, at, c.end)
		if err != nil || c.bucketLags() && !r.dryRun {
			return from, err
		}
		for _, m := range p.messages {
			kept = append(kept, stream.Span{From: m.offset(), To: m.offset() + 1})
		}
		if at, goOn = p.to, r.more(p.bytes); at == c.end || !goOn || len(kept) >= spansAtOnce {
			if err := c.keep(ctx, stream.Align{Span: stream.Span{From: from, To: at}, Kept: kept, DryRun: r.dryRun}, r.lacking); err != nil {
				return from, err
			}
			from, kept = at, nil
		}
	}
	return from, nil
}

func (c *streamCopy) bucketLags() bool { return c.topic.Compacted && c.original.end() > c.end }

// keep removes all records of a span but the kept ones. It owns whole.Kept.
func (c *streamCopy) keep(ctx context.Context, whole stream.Align, lacking func([]record.Offset) error) error {
	for kept := whole.Kept; whole.From < whole.To; {
		a := stream.Align{Span: whole.Span, Kept: kept, DryRun: whole.DryRun}
		if len(kept) > spansAtOnce {
			a.To, a.Kept = kept[spansAtOnce].From, kept[:spansAtOnce]
		}
		removed, err := c.target.Streams.Align(ctx, c.topic, a)
		if err != nil {
			return err
		}
		whole.From = a.To
		if l := removed.Lacking; l != nil && lacking != nil && len(l.Offsets) > 0 {
			if err := lacking(l.Offsets); err != nil {
				return err
			}
			if int64(len(l.Offsets)) < l.Records {
				whole.From = l.Offsets[len(l.Offsets)-1] + 1
			}
		}
		for len(kept) > 0 && kept[0].To <= whole.From {
			kept = kept[1:]
		}
		if len(kept) > 0 {
			kept[0].From = max(kept[0].From, whole.From)
		}
	}
	return nil
}

// alignAll is align that also looks for a message that only the original has. lacks is the stop for that, or nil.
func (c *streamCopy) alignAll(ctx context.Context) (complete bool, lacks, _ error) {
	first := noLack
	complete, err := c.align(ctx, c.firstLack(ctx, &first))
	return complete, c.lackAt(first), err
}

const noLack record.Offset = -1

// firstLack returns a function for the offsets that only the original has, which sets first to the first that is a loss.
func (c *streamCopy) firstLack(ctx context.Context, first *record.Offset) func([]record.Offset) error {
	return func(offsets []record.Offset) error {
		if *first != noLack {
			return nil
		}
		left, err := c.unexplained(ctx, offsets, 1)
		if len(left) > 0 {
			*first = left[0]
		}
		return err
	}
}

// lackAt returns the stop for a message that only the original has, or nil for noLack.
func (c *streamCopy) lackAt(o record.Offset) error {
	if o == noLack {
		return nil
	}
	return stopped("the copy lacks the message with sequence %d, and perhaps others; if it was erased here on purpose, delete it "+
		"at the source too, or else run `millstream topic delete %s` to copy the stream anew", o+1, c.topic.Name)
}

// unexplained returns those of some offsets that the original still has, although the copy had no reason to remove them. It stops at limit.
func (c *streamCopy) unexplained(ctx context.Context, offsets []record.Offset, limit int) (left []record.Offset, _ error) {
	err := c.pager.each(ctx, offsets, func(m *message) bool {
		if !expires(m, &c.original.config, c.task.Now().Add(expirySlack)) {
			left = append(left, m.offset())
		}
		return len(left) < limit
	})
	return left, err
}

// expires reports whether the source removes a message by some time, for its age or its time to live.
func expires(m *message, c *jsapi.StreamConfig, by time.Time) bool {
	headers, _ := nats.ParseHeader(m.Header, nil)
	value, age := string(nats.HeaderValue(headers, nats.HeaderTTL)), by.Sub(m.Time)
	if ttl, ok := nats.ParseTTL(value); c.AllowMsgTTL && ok && ttl > 0 && age >= ttl {
		return true
	}
	spared := c.AllowMsgTTL && strings.EqualFold(value, "never")
	return c.MaxAge > 0 && age >= c.MaxAge && !spared
}

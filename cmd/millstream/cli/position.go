package cli

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/record"
)

// parsePosition reads the option -o.
func parsePosition(text string, now time.Time) (seek.Position, error) {
	p, ok := seek.Parse(text, now)
	if !ok {
		return p, usage("-o %q is no position", text).
			hint("start, end, an offset, -10 (the last ten), @-1h, @2026-01-31T12:00:00Z, or 5:10 (from 5 up to 10)")
	}
	return p, nil
}

// span is what is read of one partition: [from, until), without end where until is negative.
type span struct{ from, until record.Offset }

// spansOf turns a position into offsets for every partition of the topics. With atEnd, reading stops at the end
// as it is now.
func spansOf(ctx context.Context, cl *client.Client, p seek.Position, sees client.Isolation, atEnd bool, topics []client.TopicMetadata) (
	map[client.TopicPartition]span, error,
) {
	held, err := extentsFor(ctx, cl, sees, topics)
	if err != nil {
		return nil, err
	}
	var after map[string][]record.Offset
	if p.Kind == seek.Time {
		if after, err = lookUp(ctx, cl, sees, max(p.N, 0), topics); err != nil {
			return nil, err
		}
	}
	out := make(map[client.TopicPartition]span)
	for topic, partitions := range held {
		for n, e := range partitions {
			young := e.end
			if n < len(after[topic]) && after[topic][n] >= 0 {
				young = after[topic][n]
			}
			out[client.TopicPartition{Topic: topic, Partition: record.Partition(n)}] = spanOf(p, e, young, atEnd)
		}
	}
	return out, nil
}

// spanOf places a position in a partition; young is its first record that is young enough.
func spanOf(p seek.Position, e extent, young record.Offset, atEnd bool) span {
	s := span{from: p.In(e.start, e.end, young), until: -1}
	if p.Kind == seek.Range {
		s.until = record.Offset(p.Until)
	}
	if atEnd && (s.until < 0 || s.until > e.end) {
		s.until = e.end
	}
	return s
}

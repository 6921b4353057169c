package nats

// A consumer with last_per_subject begins with a snapshot: the last message of each subject at its creation. The source does not say where
// that ends, so the mirror searches for the first message that is younger than the consumer.
//
//	rare a a a | a      the consumer is created at the bar
//	rare     a   a      is what it delivers

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

type snapshot struct {
	created time.Time // of the consumer
	end     record.Offset
}

// findSnapshotEnd sets o.snapshotEnd, unless the consumer has no snapshot, or has passed it.
func (c *consumerCopies) findSnapshotEnd(ctx context.Context, o *originalConsumer) error {
	if o.config.DeliverPolicy != jsapi.DeliverLastPerSubjectPolicy || c.original.config.MaxMsgsPerSubject == 1 {
		return nil
	}
	s, known := c.snapshots[o.Name]
	if !known || !s.created.Equal(o.Created) {
		s = snapshot{created: o.Created}
		for to := c.original.end(); s.end < to; {
			middle := s.end + (to-s.end)/2
			found, err := c.source.next(ctx, c.topic.Name, []record.Offset{middle})
			if err != nil {
				return err
			}
			if m := found[0]; m == nil || m.offset() >= to || m.Time.After(o.Created) {
				to = middle
			} else {
				s.end = m.offset() + 1
			}
		}
		c.snapshots[o.Name] = s
	}
	if s.end > o.next() {
		o.snapshotEnd = s.end
	}
	return nil
}

// skipsTo returns the offset before which the copy of a consumer skips superseded messages. It skips none while the snapshot is not all
// here, nor in a stream that is a mirror: its messages have their origin's times, and may have come after the consumer.
func (c *streamCopy) skipsTo(o *originalConsumer) record.Offset {
	if o.snapshotEnd > c.end || slices.Contains(c.original.dropped, "mirror") {
		return 0
	}
	return o.snapshotEnd
}

// renewSnapshots follows the removals of a promotion, since a message that the source has removed may not have superseded others. It names
// each consumer that may differ from its original: nats-server forgets a snapshot when it restarts, and takes a new one at a reset.
func (c *candidate) renewSnapshots(ctx context.Context, copied []originalConsumer) error {
	for _, o := range copied {
		if o.config.DeliverPolicy != jsapi.DeliverLastPerSubjectPolicy {
			continue
		}
		subject := fmt.Sprintf("consumer %s of stream %s has last_per_subject, and", o.Name, c.topic.Name)
		if end := c.skipsTo(&o); end > 0 {
			if err := c.target.Streams.CopyConsumer(ctx, c.topic, o.config, min(o.next(), c.end), end); err != nil {
				return err
			}
			c.warnings = append(c.warnings, fmt.Sprintf("%s skips the superseded messages up to sequence %d; a source that has restarted "+
				"since its creation would deliver them", subject, end))
		} else if o.snapshotEnd > 0 {
			c.warnings = append(c.warnings, fmt.Sprintf("%s also delivers superseded messages up to sequence %d; to skip them, create it anew",
				subject, o.snapshotEnd))
		}
	}
	here, err := c.target.Streams.Consumers(ctx, c.topic)
	for _, o := range copied {
		// Unacknowledged messages are pending here, and not at the source.
		compares := o.config.DeliverPolicy == jsapi.DeliverLastPerSubjectPolicy && o.AckPending == 0
		if n := here[o.Name].Pending; err == nil && compares && n != o.Pending {
			c.warnings = append(c.warnings, fmt.Sprintf("consumer %s of stream %s has %d pending messages here and %d at the source, so it may "+
				"deliver other superseded ones than there", o.Name, c.topic.Name, n, o.Pending))
		}
	}
	return err
}

// outdateSnapshots has them chosen anew, since a removed message supersedes none.
func (c *consumerCopies) outdateSnapshots() {
	for name := range c.snapshots {
		if _, isMarked := c.marked[name]; isMarked {
			c.marked[name] = ""
		}
	}
}

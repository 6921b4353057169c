package task

// A mailbox keeps its last mailbox.RecentOffsets after they are handled, so that an operator can see an actor's recent messages. Two
// things keep that from doing harm:
//
//   - On a quiet partition they are trimmed after one to two hours.
//   - The actors' store has the position too. A task whose committed offset has expired begins there, and not at the mailbox's start.

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const tailTTL = time.Hour

// mailboxTail knows which handled messages are old.
type mailboxTail struct {
	old    record.Offset // those before it
	next   record.Offset // is old at nextAt
	nextAt time.Time     // zero: there are no others
}

// trimBefore returns the offset before which an input may be trimmed.
func (c *Core) trimBefore(in *inputPartition) record.Offset {
	if c.mailbox == nil {
		return in.needed
	}
	t := &c.tail
	if !c.now.Before(t.nextAt) {
		t.old, t.next, t.nextAt = t.next, in.needed, time.Time{}
		if t.next > t.old {
			t.nextAt = c.now.Add(tailTTL)
		}
	}
	return min(in.needed, max(t.old, in.needed-mailbox.RecentOffsets))
}

// trimTail trims a mailbox that has had no commit for a long time.
func (c *Core) trimTail() {
	if at := c.tail.nextAt; !at.IsZero() && !c.now.Before(at) {
		c.trimDue = time.Time{}
		c.trim()
	}
}

// beginMailbox follows the Init of the operator.
func (c *Core) beginMailbox() {
	in := c.inputs[0]
	if at := c.mailbox.Position(); in.committed == NotCommitted && in.position < at && at <= in.end {
		in.position, in.dirty = at, true
	}
	if in.needed = max(in.finished, 0); in.needed > 0 {
		c.tail = mailboxTail{next: in.needed, nextAt: c.now.Add(tailTTL)}
	}
}

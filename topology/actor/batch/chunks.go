package batch

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// A task commits its offset in the mailbox while earlier messages are still unfinished, so that a slow handler does not
// hold commits back. Those messages would be lost in a crash. So Keep writes them to the system store before each
// snapshot, and the next task attempt loads them from there. Several share one row, a chunk, whose key has the offset of
// the first.
//
// Example: the messages 10, 11 and 12 are unfinished at a snapshot, which writes the chunk 10 with all three. Then 10
// finishes and 13 arrives. The next snapshot deletes the chunk 10, and writes the chunk 11 with 11 and 12, and the chunk
// 13. A message that arrives and finishes between two snapshots is never written.
//
// Special cases:
//   - A message that finishes only marks its chunk as outdated. So the row is written once for each snapshot, however many
//     of its messages have finished, and in the same snapshot as their effects.
//   - New messages never join an existing chunk, so one that has not changed costs no write.
//   - A message that is larger than chunkBytes gets a chunk of its own.
//   - A message also leaves its chunk when its actor is parked, which gives it a row of its own; see parking.go.

// chunkBytes bounds the messages that share a row. Under load nearly every message outlives a snapshot, and a row for each would cost
// more than its handling. Larger chunks would cost slow handlers more, because a chunk is written again when a part of it has finished.
const chunkBytes = 8 << 10

// chunk is consecutive unfinished messages in one row of the system store.
type chunk struct {
	key      []byte
	messages []*pending // those that no longer point to the chunk are finished
	outdated bool       // there are such
}

func (c *chunk) add(p *pending) {
	c.messages = append(c.messages, p)
	p.chunk = c
}

// leaveChunk has the next snapshot drop a message from its chunk, if it is in one.
func (b *backlog) leaveChunk(p *pending) {
	if c := p.chunk; c != nil && !c.outdated {
		c.outdated = true
		b.outdated = append(b.outdated, c)
	}
	p.chunk = nil
}

// Unkept implements plan.Calls.
func (b *backlog) Unkept() bool {
	hasFresh := b.order.Len() > 0 && b.order.Back().Value.(*pending).chunk == nil
	return hasFresh || len(b.outdated) > 0
}

// Keep implements plan.Calls.
func (b *backlog) Keep() error {
	for len(b.outdated) > 0 {
		c := pop(&b.outdated)
		left := slices.DeleteFunc(c.messages, func(p *pending) bool { return p.chunk == nil })
		// The delete comes first, because the new chunk has the same key if its first message is still there.
		if err := b.o.system.Delete(c.key); err != nil {
			return err
		}
		if err := b.store(left); err != nil {
			return err
		}
	}
	// The messages without a chunk are those since the last snapshot, and so at the end of the list.
	var fresh []*pending
	for e := b.order.Back(); e != nil && e.Value.(*pending).chunk == nil; e = e.Prev() {
		fresh = append(fresh, e.Value.(*pending))
	}
	slices.Reverse(fresh)
	return b.store(fresh)
}

// store writes consecutive messages as new chunks.
func (b *backlog) store(messages []*pending) error {
	o := b.o
	for len(messages) > 0 {
		c := &chunk{key: mailbox.OrderedKey(mailbox.UnfinishedPrefix, int64(messages[0].Offset))}
		o.row = o.row[:0]
		for len(messages) > 0 {
			if fits := len(o.row) == 0 || len(o.row)+len(messages[0].row) <= chunkBytes; !fits {
				break
			}
			p := pop(&messages)
			o.row = mailbox.JoinUnfinished(o.row, p.Offset, p.row)
			c.add(p)
		}
		if err := o.system.Put(c.key, o.row); err != nil {
			return err
		}
	}
	return nil
}

// load reads the messages that an earlier task attempt has left.
func (b *backlog) load() error {
	var damaged error
	err := b.o.system.Range([]byte{mailbox.UnfinishedPrefix}, []byte{mailbox.UnfinishedPrefix + 1}, false, func(key, row []byte) bool {
		damaged = b.loadChunk(key, row)
		return damaged == nil
	})
	return cmp.Or(err, damaged)
}

func (b *backlog) loadChunk(key, row []byte) error {
	first, _, err := mailbox.SplitOrderedKey(key)
	if err != nil {
		return err
	}
	c := &chunk{key: bytes.Clone(key)}
	offsets, messages, err := mailbox.SplitUnfinished(record.Offset(first), row)
	for i := 0; i < len(messages) && err == nil; i++ {
		err = b.add(offsets[i], bytes.Clone(messages[i]), c)
	}
	return err
}

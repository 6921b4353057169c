package batch

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// chunkBytes bounds the messages that share a row. Under load nearly every message outlives a snapshot, and a row for each would cost
// more than its handling. Larger chunks would cost slow handlers more, because a chunk is written again when a part of it has finished.
const chunkBytes = 8 << 10

// chunk is consecutive unfinished messages in one row of the system store.
type chunk struct {
	key      []byte
	messages []*pending // those that no longer point to the chunk are finished
	outdated bool       // there are such
}

func (c *chunk) add(p *pending) { c.messages, p.chunk = append(c.messages, p), c }

// unstore has the next snapshot drop a finished message from the store.
func (b *backlog) unstore(p *pending) {
	if c := p.chunk; c != nil && !c.outdated {
		c.outdated, b.outdated = true, append(b.outdated, c)
	}
	p.chunk = nil
}

// Unkept implements plan.Calls.
func (b *backlog) Unkept() bool {
	return len(b.outdated) > 0 || b.order.Len() > 0 && b.order.Back().Value.(*pending).chunk == nil
}

// Keep implements plan.Calls.
func (b *backlog) Keep() error {
	for len(b.outdated) > 0 {
		c := pop(&b.outdated)
		left := slices.DeleteFunc(c.messages, func(p *pending) bool { return p.chunk == nil })
		if err := b.o.system.Delete(c.key); err != nil {
			return err
		}
		if err := b.store(left); err != nil {
			return err
		}
	}
	var fresh []*pending
	for e := b.order.Back(); e != nil && e.Value.(*pending).chunk == nil; e = e.Prev() {
		fresh = append(fresh, e.Value.(*pending))
	}
	slices.Reverse(fresh)
	return b.store(fresh)
}

// store writes consecutive messages as new chunks.
func (b *backlog) store(messages []*pending) error {
	for o := b.o; len(messages) > 0; {
		c := &chunk{key: mailbox.OrderedKey(mailbox.UnfinishedPrefix, int64(messages[0].Offset))}
		o.row = o.row[:0]
		for len(messages) > 0 && (len(o.row) == 0 || len(o.row)+len(messages[0].row) <= chunkBytes) {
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

package messages

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

// The limits of one Read of a source.
const (
	ReadWait  = 200 * time.Millisecond
	ReadBytes = 1 << 20
)

// Inbox passes the items that a client's goroutines receive, and the error that stops them, to the goroutine that calls Read.
type Inbox[T any] struct {
	items  chan T
	failed context.Context
	// Fail ends the inbox. The first error wins. It does not block.
	Fail context.CancelCauseFunc
}

// NewInbox returns an Inbox with the given capacity.
func NewInbox[T any](items int) *Inbox[T] {
	b := &Inbox[T]{items: make(chan T, items)}
	b.failed, b.Fail = context.WithCancelCause(context.Background())
	return b
}

// Put waits for capacity, unless the inbox has failed.
func (b *Inbox[T]) Put(item T) {
	if b.failed.Err() != nil {
		return // or a later item might follow one that was dropped
	}
	select {
	case b.items <- item:
	case <-b.failed.Done():
	}
}

// Read implements a source's Read. convert returns the record of an item and its size in bytes.
func (b *Inbox[T]) Read(ctx context.Context, convert func(T) (connect.Record, int)) ([]connect.Record, error) {
	return b.ReadWithin(ctx, ReadWait, convert)
}

// ReadWithin is Read with another timeout for the first item.
func (b *Inbox[T]) ReadWithin(ctx context.Context, wait time.Duration, convert func(T) (connect.Record, int)) ([]connect.Record, error) {
	var item T
	select {
	case item = <-b.items:
	case <-b.failed.Done():
		if len(b.items) == 0 {
			return nil, context.Cause(b.failed)
		}
		item = <-b.items
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(wait):
		return nil, nil
	}
	var records []connect.Record
	for size := 0; ; item = <-b.items {
		r, n := convert(item)
		records = append(records, r)
		if size += n + 100; size >= ReadBytes || len(b.items) == 0 {
			return records, nil
		}
	}
}

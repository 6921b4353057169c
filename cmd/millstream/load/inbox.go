package load

import (
	"context"
	"sync"
)

// Inbox gathers what a client's callbacks bring, for one reader that takes all of it at a time.
type Inbox[M any] struct {
	mu   sync.Mutex
	got  []M
	free []M // what was taken last, for its room
	more chan struct{}
}

// NewInbox returns an empty Inbox.
func NewInbox[M any]() *Inbox[M] { return &Inbox[M]{more: make(chan struct{}, 1)} }

// Put adds a message. It does not block.
func (b *Inbox[M]) Put(m M) {
	b.mu.Lock()
	b.got = append(b.got, m)
	first := len(b.got) == 1
	b.mu.Unlock()
	if first {
		select {
		case b.more <- struct{}{}:
		default:
		}
	}
}

// Take waits for messages, which are valid until the next call. Its errors are that of ctx, and the cause of the end of life.
func (b *Inbox[M]) Take(ctx, life context.Context) ([]M, error) {
	for {
		b.mu.Lock()
		got := b.got
		b.got, b.free = b.free[:0], got
		b.mu.Unlock()
		if len(got) > 0 {
			return got, nil
		}
		select {
		case <-b.more:
		case <-life.Done():
			return nil, context.Cause(life)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

package calls

import (
	"bytes"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	fetchBytes = 1 << 20
	fetchTime  = time.Second
	// lingerTime is how long a reader outlasts the last call, which saves the next one a request for the offset.
	lingerTime = 5 * time.Second
	// maxDecompressedBytes bounds a batch that a broker has compressed.
	maxDecompressedBytes = 16 << 20
)

// startReader begins to read replies at the last stable offset. Only the lane's writer calls it.
func (l *lane) startReader() error {
	bounds, err := l.s.bounds(l.s.open, l.replies)
	if err != nil {
		return err
	}
	l.s.mu.Lock()
	defer l.s.mu.Unlock()
	l.reading = true
	l.s.running.Go(func() { l.read(bounds.Stable) })
	return nil
}

func (l *lane) read(next record.Offset) {
	for failures := 0; ; {
		got, err := l.s.fetch(l.s.open, l.replies, next, fetchBytes)
		switch {
		case err != nil:
		case got.err == nil:
			failures = 0
			next, err = l.dispatch(got.batches, next)
		case l.retryable(l.replies, got.err):
			err = logBackoff.Wait(l.s.open, failures)
			failures++
		default:
			err = got.err
		}
		if !l.keepReading(err) {
			return
		}
	}
}

// keepReading decides whether the reader continues. An error fails all calls, whose retries then start a new reader.
func (l *lane) keepReading(err error) bool {
	l.s.mu.Lock()
	defer l.s.mu.Unlock()
	if l.s.open.Err() != nil {
		err = errClosed
	}
	if err == nil && (len(l.waiting) > 0 || l.s.c.Now().Sub(l.lastCall) < lingerTime) {
		return true
	}
	for _, p := range l.waiting {
		p.finish(p.unknown(fmt.Errorf("read the replies: %w", err)))
	}
	l.reading = false
	l.removeIfIdle()
	return false
}

// dispatch hands the replies in some batches to their calls, and returns the next offset to read.
func (l *lane) dispatch(batches []byte, next record.Offset) (record.Offset, error) {
	for len(batches) > 0 {
		batch, rest, err := record.Next(batches)
		if err != nil {
			return next, err
		}
		batches, next = rest, max(next, batch.LastOffset()+1)
		if batch.Control() || batch.Count() == 0 {
			continue
		}
		for rec, err := range batch.Records(maxDecompressedBytes) {
			if err != nil {
				return next, err
			}
			reply, err := mailbox.DecodeReply(&rec)
			if err != nil {
				return next, err
			}
			l.receive(reply)
		}
	}
	return next, nil
}

func (l *lane) receive(reply mailbox.Reply) {
	if len(reply.Token) != len(token{}) {
		return
	}
	l.s.mu.Lock()
	defer l.s.mu.Unlock()
	p := l.waiting[token(reply.Token)]
	if p == nil { // another node's call, or an abandoned one
		return
	}
	p.reply = mailbox.Reply{Status: reply.Status, Payload: bytes.Clone(reply.Payload), Timers: reply.Timers, Note: reply.Note}
	if reply.Status != mailbox.Retrying || reply.Note == mailbox.NoteBlocked {
		p.finish(nil)
	}
}

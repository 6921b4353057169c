package calls

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// token pairs a reply with one attempt of a request. It is random, because all nodes and jobs read the same replies.
type token [16]byte

// Pending is a request in progress.
type Pending struct {
	to      call.Address
	message mailbox.Message
	token   token
	lane    *lane
	release func()
	done    chan struct{}
	busy    time.Duration

	// The service's mutex guards these until done is closed.
	finished bool
	reply    mailbox.Reply // the latest
	err      error
}

// submit admits a message, and queues it for its mailbox.
func (s *Service) submit(who caller.Who, t call.Type, m mailbox.Message) (*Pending, error) {
	release, err := s.admit(who, t.App, len(m.Payload))
	if err != nil {
		return nil, err
	}
	p := &Pending{to: call.Address{App: t.App, Type: t.Name}, message: m, release: release, done: make(chan struct{})}
	now := s.c.Now()
	p.message.TimeMs = now.Add(-s.c.Ahead(now)).UnixMilli() // request ids expire by it
	if p.needsReply() {
		p.message.Token = p.token[:]
		_, _ = rand.Read(p.token[:]) // it never fails
	}
	if err := s.enqueue(p, record.PartitionFor([]byte(m.ID), t.Partitions)); err != nil {
		release()
		return nil, err
	}
	return p, nil
}

func (p *Pending) needsReply() bool { return p.message.Kind != mailbox.Send }

// Busy is how long it took to validate, authorize and queue the request, without waits. Gateways charge it to the client's quota.
func (p *Pending) Busy() time.Duration { return p.busy }

// Wait blocks until a call has its reply, or a sent message is durable. It must be called exactly once. Errors are those of
// call.Caller.
func (p *Pending) Wait(ctx context.Context) ([]byte, error) {
	defer p.release()
	ctx, cancel := call.WithTimeout(ctx)
	defer cancel()
	select {
	case <-p.done:
	case <-ctx.Done():
		p.abandon(fmt.Errorf("%s has not responded: %w", p.to, ctx.Err()))
	case <-p.lane.s.open.Done():
		p.abandon(errClosed)
	}
	if p.err != nil {
		return nil, p.err
	}
	if p.wasTakenForRead() {
		return nil, fault.New(fault.UnsupportedVersion, "%s runs an earlier build, which has no methods, and has not handled the call", p.to).
			WithHint("upgrade the application, or call it without a method")
	}
	switch text := p.reply.Payload; p.reply.Status {
	case mailbox.OK, mailbox.NoState:
		return p.reply.Payload, nil
	case mailbox.Refused:
		return nil, call.Refused(errors.New(string(text)))
	case mailbox.BadMessage:
		return nil, fault.New(fault.InvalidRecord, "%s cannot take the message: %s", p.to, text)
	case mailbox.Conflict:
		return nil, fault.New(fault.RequestIDReused, "the request id %s was used with another message or method", p.message.RequestID).
			WithHint("retry with the same bytes, or use a new id for a new request")
	case mailbox.Retrying:
		return nil, p.unknown(call.Blocked(p.to, string(text)))
	case mailbox.Stopped:
		return nil, p.unknown(fmt.Errorf("%s has failed and stopped the application, whose next run gets the message again: %s "+
			"(with the option actor.FailCalls, only the call would have failed)", p.to, text))
	default:
		return nil, fault.New(fault.ActorFailed, "%s has failed: %s", p.to, text)
	}
}

func (p *Pending) abandon(cause error) {
	l := p.lane
	l.s.mu.Lock()
	defer l.s.mu.Unlock()
	if p.reply.Status == mailbox.Retrying {
		cause = fmt.Errorf("%w; its handler is retried after: %s", cause, p.reply.Payload)
	}
	l.queue = slices.DeleteFunc(l.queue, func(q *Pending) bool { return q == p })
	p.finish(p.unknown(cause))
}

// unknown is the error of a request whose response is missing.
func (p *Pending) unknown(cause error) error {
	verb := p.message.Command().Verb
	if onlyReads := verb == "" || verb == mailbox.Inspect || verb == mailbox.ListBlocked; p.message.Kind == mailbox.Read && onlyReads {
		return fault.New(fault.RequestTimedOut, "the state was not read: %w", cause)
	}
	return &call.UnknownOutcomeError{RequestID: p.message.RequestID, Cause: cause}
}

// finish ends the request, unless it has ended. The caller holds the service's mutex.
func (p *Pending) finish(err error) {
	if !p.finished {
		p.finished, p.err = true, err
		delete(p.lane.waiting, p.token)
		close(p.done)
	}
}

// wasTakenForRead reports whether the reply to a call with a method is from a build without methods, which has only read the state.
func (p *Pending) wasTakenForRead() bool {
	return p.needsReply() && p.message.Method != "" && p.reply.Status.Final() && p.reply.Note != mailbox.NoteMethod
}

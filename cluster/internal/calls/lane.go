package calls

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	// batchBytes bounds a batch of more than one message.
	batchBytes = 256 << 10
	// requestTime bounds one request to the log.
	requestTime = 5 * time.Second
)

var logBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 200 * time.Millisecond, Jitter: 0.2}

// lane carries the requests for one partition of a mailbox. One goroutine writes them, with one batch in flight; another reads the
// replies. The lane exists while one of them runs.
type lane struct {
	s                *Service
	mailbox, replies host.Partition

	queue            []*Pending
	waiting          map[token]*Pending // for replies
	lastCall         time.Time
	writing, reading bool
}

func (s *Service) enqueue(p *Pending, n record.Partition) error {
	box := host.Partition{Topic: mailbox.Topic(p.to.App, p.to.Type), Number: n}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open.Err() != nil {
		return errClosed
	}
	l := s.lanes[box]
	if l == nil {
		replies := host.Partition{Topic: mailbox.RepliesTopic(p.to.App, p.to.Type), Number: n}
		l = &lane{s: s, mailbox: box, replies: replies, waiting: map[token]*Pending{}}
		s.lanes[box] = l
	}
	p.lane, l.queue = l, append(l.queue, p)
	if p.needsReply() {
		l.waiting[p.token], l.lastCall = p, s.c.Now()
	}
	if !l.writing {
		l.writing = true
		s.running.Go(l.write)
	}
	return nil
}

// removeIfIdle is called with the service's mutex, by a goroutine that ends.
func (l *lane) removeIfIdle() {
	if !l.writing && !l.reading {
		delete(l.s.lanes, l.mailbox)
	}
}

func (l *lane) write() {
	for batch := l.nextBatch(); batch != nil; batch = l.nextBatch() {
		l.deliver(batch)
	}
}

// nextBatch takes messages off the queue. If there are none, the writer must end.
func (l *lane) nextBatch() (batch []*Pending) {
	l.s.mu.Lock()
	defer l.s.mu.Unlock()
	bytes := 0
	for _, p := range l.queue {
		m := &p.message
		if bytes += len(m.ID) + len(m.Payload) + len(m.User) + len(m.RequestID); bytes > batchBytes && batch != nil {
			break
		}
		batch = append(batch, p)
	}
	l.queue, l.writing = slices.Delete(l.queue, 0, len(batch)), batch != nil
	l.removeIfIdle()
	return batch
}

// deliver writes a batch, and retries while one of its requests is waited for.
func (l *lane) deliver(batch []*Pending) {
	uncertain := false
	err := backoff.Retry(l.s.open, logBackoff, func() (_ bool, err error) {
		l.s.mu.Lock()
		batch = slices.DeleteFunc(batch, func(p *Pending) bool { return p.finished })
		needsReader := !l.reading && slices.ContainsFunc(batch, (*Pending).needsReply)
		l.s.mu.Unlock()
		if needsReader {
			err = l.startReader()
		}
		if err == nil && len(batch) > 0 {
			err = l.produce(batch)
		}
		code := fault.CodeOf(err)
		uncertain = uncertain || code.Retryable() || code == fault.Unknown
		return l.retryable(l.mailbox, err), err
	})
	l.s.mu.Lock()
	defer l.s.mu.Unlock()
	for _, p := range batch {
		switch {
		case err != nil && uncertain:
			p.finish(p.unknown(err))
		case err != nil || !p.needsReply():
			p.finish(err)
		}
	}
}

// retryable reports whether an error of the log is likely to pass soon. A leader may not know a new topic yet.
func (l *lane) retryable(p host.Partition, err error) bool {
	if !fault.CodeOf(err).Retryable() || errors.Is(err, fault.DiskFull) || errors.Is(err, fault.CorruptRecord) {
		return false
	}
	_, exists := l.s.c.Log.Topic(self, p.Topic)
	return exists
}

func (l *lane) produce(batch []*Pending) error {
	var builder record.Builder
	var encoder mailbox.Encoder
	builder.Reserve(state.FrameRoom)
	for _, p := range batch {
		if err := builder.Append(encoder.Encode(&p.message)); err != nil {
			return err
		}
	}
	frame := state.ShrinkFrame(builder.Frame())
	produced, err := caller.Await(l.s.open, func(done func(host.Produced)) {
		l.s.c.Log.Produce(self, host.Produce{Partition: l.mailbox, Frame: frame}, l.s.c.Now().Add(requestTime), done)
	})
	return cmp.Or(err, produced.Err)
}

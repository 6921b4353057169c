package jetstream

// A stream whose subjects match advisories stores them. The node that publishes an advisory appends it, as no user, while
// the owner of those subjects has the permissions. Advisories wait in memory until then, and are retried under their id, so that the
// stream's duplicate window drops a second copy.
//
// Each stream has a queue of its own, and one batch in flight, so that an unavailable stream delays no other. The queues share one
// limit, at which the longest loses its newest advisory.

import (
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	maxWaitingCaptures = 1 << 15 // of about 300 bytes each
	capturesAtOnce     = 512
	// captureTimeout is how long advisories wait for an unavailable stream. It is shorter than the default duplicate window.
	captureTimeout = time.Minute
)

var captureBackoff = backoff.Policy{Min: firstRetry, Max: lastRetry}

// capturing returns the stream that stores an advisory, or nil. With authentication its subject must name advisories, since only that
// needs more than Read on the subject.
func (s *Service) capturing(subject string) *streamView {
	c := s.current()
	if !c.storesOwn {
		return nil
	}
	st := c.subjects().find([]byte(subject))
	names := func(filter string) bool { return nats.CapturesAdvisories(filter) && nats.Match(filter, subject) }
	if st == nil || s.guarded && (!slices.ContainsFunc(st.config.Subjects, names) || st.config.MayCaptureAdvisories(s.allows) != nil) {
		return nil
	}
	return st
}

func (s *Service) enqueueCapture(a advisory) {
	if s.closed() {
		s.lose(a.capturedBy, 1)
		return
	}
	select {
	case s.captures <- &a:
	default:
		s.uncaptured.Add(1)
		s.unstored(LossUnavailable)
	}
}

// captureQueue is the advisories that wait for one stream.
type captureQueue struct {
	waiting []*advisory
	busy    bool // a batch is in flight
	dropped int  // at the limit, and not logged yet
}

// captureQueues belongs to the goroutine of captureAdvisories.
type captureQueues struct {
	byStream map[string]*captureQueue
	waiting  int
}

func (c *captureQueues) add(a *advisory) {
	q := c.byStream[a.capturedBy]
	if q == nil {
		q = &captureQueue{}
		c.byStream[a.capturedBy] = q
	}
	if q.waiting = append(q.waiting, a); c.waiting < maxWaitingCaptures {
		c.waiting++
		return
	}
	for _, other := range c.byStream {
		if len(other.waiting) > len(q.waiting) {
			q = other
		}
	}
	q.waiting = q.waiting[:len(q.waiting)-1]
	q.dropped++
}

// captureAdvisories appends the waiting advisories, until the service closes and none is left.
func (s *Service) captureAdvisories() {
	queues, finished := captureQueues{byStream: map[string]*captureQueue{}}, make(chan string)
	var batches sync.WaitGroup
	for {
		var name string
		select {
		case a := <-s.captures:
			name = a.capturedBy
			queues.add(a)
		case name = <-finished:
			queues.byStream[name].busy = false
		case <-s.closing:
			s.captureLast(&queues)
			batches.Wait()
			return
		}
		q := queues.byStream[name]
		if q.busy {
			continue
		}
		s.lose(name, q.dropped)
		s.logUncaptured()
		n := min(len(q.waiting), capturesAtOnce)
		if n == 0 {
			delete(queues.byStream, name)
			continue
		}
		batch := slices.Clone(q.waiting[:n])
		*q, queues.waiting = captureQueue{waiting: slices.Delete(q.waiting, 0, n), busy: true}, queues.waiting-n
		batches.Go(func() {
			s.captureWithRetries(name, batch)
			select {
			case finished <- name:
			case <-s.closing:
			}
		})
	}
}

// captureLast makes one brief attempt for what waits when the service closes.
func (s *Service) captureLast(queues *captureQueues) {
	for len(s.captures) > 0 {
		queues.add(<-s.captures)
	}
	deadline := s.now().Add(drainTimeout)
	var attempts sync.WaitGroup
	for name, q := range queues.byStream {
		attempts.Go(func() {
			for batch := range slices.Chunk(q.waiting, capturesAtOnce) {
				q.dropped += len(s.capture(batch, deadline))
			}
			s.lose(name, q.dropped)
		})
	}
	attempts.Wait()
	s.logUncaptured()
}

func (s *Service) captureWithRetries(name string, batch []*advisory) {
	for delay := captureBackoff.Min; len(batch) > 0; delay = captureBackoff.Next(delay) {
		batch = s.capture(batch, s.now().Add(leaderWait))
		unstored := len(batch)
		batch = slices.DeleteFunc(batch, func(a *advisory) bool { return s.wall().Sub(a.Time) > captureTimeout })
		if s.lose(name, unstored-len(batch)); len(batch) == 0 || s.closed() {
			break
		}
		select {
		case <-time.After(delay):
		case <-s.closing:
		}
	}
	s.lose(name, len(batch))
}

// lose reports advisories that a stream does not get.
func (s *Service) lose(name string, n int) {
	for range n {
		s.unstored(LossUnavailable)
	}
	if n > 0 {
		s.log.Warn("advisories not stored: their stream is unavailable or too slow, or this node is stopping", "stream", name, "advisories", n)
	}
}

func (s *Service) logUncaptured() {
	if n := s.uncaptured.Swap(0); n > 0 {
		s.log.Warn("advisories not stored: they come faster than this node can queue them", "advisories", n)
	}
}

// capture appends advisories to their streams, and returns those whose stream was unavailable.
func (s *Service) capture(batch []*advisory, deadline time.Time) (again []*advisory) {
	byStream := map[*streamView][]*advisory{}
	for _, a := range batch {
		if st := s.capturing(a.subject()); st != nil {
			byStream[st] = append(byStream[st], a)
		}
	}
	for st, all := range byStream {
		again = append(again, s.captureIn(st, all, deadline)...)
	}
	return again
}

func (s *Service) captureIn(st *streamView, all []*advisory, deadline time.Time) (again []*advisory) {
	var publish stream.Publish
	var proposed []*advisory
	var refusal *apiError // the last one
	for _, a := range all {
		var p proposal
		m := a.message(record.Header{Key: nats.HeaderMsgID, Value: []byte(a.ID)})
		if err := p.read(st, &m); err != nil {
			refusal = err
			s.unstored(LossRefused)
			continue
		}
		p.Record.TimestampMs = s.wall().UnixMilli()
		publish.Records, proposed = append(publish.Records, p.owned()), append(proposed, a)
	}
	for i, receipt := range s.publishAsNode(st, publish, deadline) {
		if err := receiptError(&receipt); err != nil && err.ErrCode == errUnavailable.ErrCode {
			again = append(again, proposed[i])
		} else if err != nil {
			refusal = err
			s.unstored(LossRefused)
		}
	}
	if refusal != nil {
		s.log.Warn("advisories not stored: their stream rejects them", "stream", st.name, "err", refusal)
	}
	return again
}

// publishAsNode returns a receipt for each proposal. Unlike await, it waits for the deadline while the service closes.
func (s *Service) publishAsNode(st *streamView, p stream.Publish, deadline time.Time) []stream.Receipt {
	if len(p.Records) == 0 {
		return nil
	}
	receipts, n := make(chan []stream.Receipt, 1), len(p.Records)
	s.unguarded.Publish(st.at(caller.Local("nats"), deadline), p, func(a stream.Published, err error) {
		if err != nil {
			a.Receipts = slices.Repeat([]stream.Receipt{{Verdict: stream.Failed, Err: err}}, n)
		}
		receipts <- a.Receipts
	})
	return <-receipts
}

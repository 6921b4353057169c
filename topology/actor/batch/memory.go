package batch

// The backlog holds three kinds of bytes: unfinished messages, the states of the actors in batches, and results that the task has not
// applied yet. Before each step the task says how much it may hold. The messages get half of that, and the task stops reading there. The
// states and results get the other half: a further batch starts only if its result would fit, judged by the recent ones. One message and
// one batch always fit.
//
// Example: the task allows 8 MiB, and results have 1 MiB. Four batches run, whatever Config.InFlight says.
//
// Results can also grow suddenly, after many batches have started. If they have a Result.Release, those that are far beyond the limit are
// dropped, and their messages are delivered again.

import (
	"errors"
	"math"

	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	// leastLimitBytes lets ordinary actors run concurrently on a node whose memory is full.
	leastLimitBytes = 512 << 10
	// A result is dropped if those that wait already have this many times the limit.
	dropFactor = 4
	// effectBytes is about what a send, an emit or a timer takes beside its payload.
	effectBytes = 96
)

var errNoRoomForResult = errors.New("the results of earlier batches fill the task's memory, so these messages are delivered again")

// memory is what a backlog knows of its bytes, apart from those of the messages.
type memory struct {
	limit           int // for the messages, and again for states and results
	states, results int
	expected        int      // of the next batch's results
	releases        []func() // of the results whose effects may still be in the task's buffers
}

func unlimitedMemory() memory { return memory{limit: math.MaxInt32 / dropFactor} }

// Fit sets the most that the backlog should hold, in bytes.
func (b *backlog) Fit(most int64) {
	b.memory.limit = int(min(max(most/2, leastLimitBytes), int64(unlimitedMemory().limit)))
}

// Held is what the backlog holds, in bytes.
func (b *backlog) Held() int { return b.bytes + b.memory.states + b.memory.results }

// Flushed notes that the task's buffers have room again after the results that it has applied.
func (b *backlog) Flushed() {
	for _, release := range b.memory.releases {
		release()
	}
	clear(b.memory.releases)
	b.memory.releases = b.memory.releases[:0]
}

// messageLimit is the bytes of messages at which the task stops reading. Those of an actor that waits for a retry do not drain, and
// stop all other actors at the limit. So they may take all that the node allows the task, which is four times the usual.
func (b *backlog) messageLimit() int {
	if len(b.backingOff) > 0 {
		return min(4*b.memory.limit, maxBacklogBytes)
	}
	return min(b.memory.limit, maxBacklogBytes)
}

func (b *backlog) hasRoomForBatch() bool {
	m, running := &b.memory, len(b.running)
	idle := running == 0 && len(b.done) == 0
	return idle || int64(m.states+m.results)+int64(running+1)*int64(m.expected) <= int64(m.limit)
}

// admit charges the results of a batch to its queues. It reports false if they are dropped instead.
func (b *backlog) admit(queues []*queue, results []Result) bool {
	m, sum, mayDrop := &b.memory, 0, false
	for i, q := range queues {
		q.result, q.resultBytes = &results[i], results[i].size()
		sum, mayDrop = sum+q.resultBytes, mayDrop || results[i].Release != nil
	}
	overfull := m.results >= dropFactor*m.limit
	m.results, m.expected = m.results+sum, max(sum, m.expected/2)
	return !mayDrop || !overfull
}

// deactivate forgets the actor and the result of a queue.
func (b *backlog) deactivate(q *queue) {
	m := &b.memory
	m.states, m.results = m.states-len(q.actor.State), m.results-q.resultBytes
	if q.result != nil && q.result.Release != nil {
		m.releases = append(m.releases, q.result.Release)
	}
	q.actor, q.result, q.resultBytes = Actor{}, nil, 0
}

func (r *Result) size() int {
	n := len(r.State)
	for i := range r.Steps {
		s := &r.Steps[i]
		n += len(s.Reply) + effectBytes*(len(s.Sends)+len(s.Emits)+len(s.Timers))
		for _, send := range s.Sends {
			n += len(send.To.Type) + len(send.To.ID) + len(send.Tag) + len(send.Payload)
		}
		for _, e := range s.Emits {
			n += len(e.Topic) + len(e.Key) + mailbox.Size(e.Value, e.Headers)
		}
		for _, t := range s.Timers {
			n += len(t.Name) + len(t.Payload)
		}
	}
	return n
}

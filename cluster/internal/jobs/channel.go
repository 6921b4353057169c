package jobs

// A node never connects to a job, so a command travels in the response to a poll. send queues it and ends the open poll; without
// one, the next poll ends at once. The call then waits in calls until deliver gets a reply with its id.
//
// Example: a poll is open, and two requests send the commands A and B. A ends the poll, and B stays queued. The instance polls
// again and gets B at once. It may reply to B before A.
//
// Special cases:
//   - A poll ends empty after jobreport.PollTime, or when a newer one replaces it.
//   - If the connection of an open poll closes, all calls fail at once, and the instance counts as not responding until its
//     next status. Callers thus notice a killed process without waiting for quietAfter.
//   - respond is called without the lock, because it may lead straight to the next message of the instance.

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	// maxCalls is how many commands may wait for one instance.
	maxCalls = 512
	// maxPerPoll bounds the commands in one response.
	maxPerPoll = 32
)

// channel carries commands to one run of an instance, and their replies back. It is safe for concurrent use, and never blocks.
type channel struct {
	broken atomic.Bool // its connection has closed, and no status has come since

	mu     sync.Mutex
	queued []jobreport.Command
	calls  map[uint64]*call
	held   *heldPoll // nil: no poll is open
}

// heldPoll is a poll that waits for a command.
type heldPoll struct {
	respond func([]jobreport.Command)
	timer   *time.Timer
}

// call is a command that waits for its reply.
type call struct {
	id       uint64
	maxBytes int
	result   chan result // has room for the only one
}

type result struct {
	reply []byte
	err   error
}

func newChannel() *channel { return &channel{calls: map[uint64]*call{}} }

// poll calls respond exactly once: with commands, or without when the poll ends. disconnected reports that its connection has closed.
func (c *channel) poll(respond func([]jobreport.Command)) (disconnected func()) {
	c.mu.Lock()
	p, older := &heldPoll{respond: respond}, c.held
	p.timer = time.AfterFunc(jobreport.PollTime, func() { c.release(p) })
	c.held = p
	waiting := len(c.queued) > 0
	c.mu.Unlock()
	if older != nil {
		older.timer.Stop()
		older.respond(nil)
	}
	if waiting {
		c.release(p)
	}
	return func() {
		if c.release(p) {
			c.disconnect()
		}
	}
}

// release responds to a poll if that is still open, and reports whether it was. nil stands for any poll.
func (c *channel) release(p *heldPoll) bool {
	c.mu.Lock()
	if c.held == nil || p != nil && p != c.held {
		c.mu.Unlock()
		return false
	}
	p, c.held = c.held, nil
	commands := slices.Clone(first(c.queued, maxPerPoll))
	c.queued = slices.Delete(c.queued, 0, len(commands))
	c.mu.Unlock()
	p.timer.Stop()
	p.respond(commands)
	return true
}

// disconnect fails the open calls, whose commands may be lost.
func (c *channel) disconnect() {
	c.broken.Store(true)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.calls {
		k.result <- result{err: notRunning("an instance of the job has disconnected")}
	}
	clear(c.calls)
	c.queued = nil
}

// send queues a command whose reply may have maxBytes. The caller must forget the call afterwards.
func (c *channel) send(command jobreport.Command, maxBytes int) *call {
	k := &call{id: rand.Uint64() | 1, maxBytes: maxBytes, result: make(chan result, 1)} // only the command's receiver learns the id
	command.ID = k.id
	c.mu.Lock()
	if len(c.calls) < maxCalls {
		c.calls[k.id], c.queued = k, append(c.queued, command)
	} else {
		k.result <- result{err: notRunning("%d requests are waiting for an instance of the job", maxCalls)}
	}
	c.mu.Unlock()
	c.release(nil)
	return k
}

// forget drops a call, and its command if that has not left yet.
func (c *channel) forget(k *call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.calls, k.id)
	c.queued = slices.DeleteFunc(c.queued, func(command jobreport.Command) bool { return command.ID == k.id })
}

// deliver passes a reply to its caller, who decodes it. A reply that nobody waits for is dropped.
func (c *channel) deliver(id uint64, reply []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch k := c.calls[id]; {
	case k == nil:
	case len(reply) > k.maxBytes:
		k.result <- result{err: fault.New(fault.RecordTooLarge, "the job's response has %d bytes, and may have %d", len(reply), k.maxBytes)}
	default:
		k.result <- result{reply: reply}
	}
	delete(c.calls, id)
}

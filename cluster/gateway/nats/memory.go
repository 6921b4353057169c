package nats

// Pending output is charged to Options.Responses. Core NATS cannot wait for memory, since publishers never wait for a subscriber. So its
// output is charged when it exists, and is bounded by closing connections:
//
//   - one that has more than PendingBytes, or a large backlog while others wait for memory;
//   - one that reads nothing for WriteTimeout, or too little while memory is short (see budget.Watch);
//   - when all together have more than MemberPendingBytes, those that have kept the most for the longest.
//
// The service can wait. It reserves memory before it reads from a stream, and reads nothing for a connection that is Crowded.

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
)

const (
	// backlogBytes is more than senders that can wait ever leave pending at one connection.
	backlogBytes = 8 << 20
	// maxFanOutWait is how long a publisher lets the writers catch up with its own messages.
	maxFanOutWait = 20 * time.Millisecond
)

// accounts is a connection's pair of accounts in one pool. It uses the restricted one until it has shown that it keeps up.
type accounts struct{ restricted, trusted *budget.Account }

func openAccounts(pool *budget.Pool, client string) accounts {
	return accounts{pool.Restricted(client), pool.Account(client)}
}

func (a accounts) pick(trusted bool) *budget.Account {
	if trusted {
		return a.trusted
	}
	return a.restricted
}

// rename moves the connection's accounts to its user.
func (c *conn) rename(p *caller.Principal) {
	for _, a := range []accounts{c.requests, c.responses} {
		a.restricted.Rename(budget.ClientName(p.Name, ""))
		a.trusted.Rename(budget.ClientName(p.Name, ""))
	}
}

// cutOff is why the node closes a connection that stalls or holds too much.
type cutOff struct {
	why  error
	held int64
}

// Error implements error.
func (c cutOff) Error() string { return c.why.Error() }

// dropSlow closes a slow consumer at once. Like nats-server it sends no -ERR, which would have to wait behind the unread output.
func (c *conn) dropSlow(why error) {
	c.kernel.DiscardOnClose()
	c.kill(CauseSlow, cutOff{why, c.out.holds()})
}

// watchOutput returns the watch of the writer.
func (c *conn) watchOutput() *budget.Watch {
	stalled := func(s budget.Stall) { c.dropSlow(fmt.Errorf("%w: %w", errNotReading, s)) }
	return c.responses.trusted.Watch(c.s.o.WriteTimeout, stalled).Also(c.responses.restricted).Sending(c.kernel)
}

// watchInput returns the watch of the reader.
func (c *conn) watchInput() *budget.Watch {
	stalled := func(s budget.Stall) { c.end(CauseTimeout, cutOff{fmt.Errorf("%w: %w", errUnfinished, s), s.Held}) }
	w := c.requests.trusted.Watch(c.s.o.MessageTimeout, stalled).Also(c.requests.restricted).Receiving(c.kernel)
	if c.s.o.Security.TLS != nil { // a read returns only whole TLS records
		w.Probe(c.kernel.Received)
	}
	return w
}

func (c *conn) logCutOff(who caller.Who, why cutOff) {
	client := listener.CutOff{Remote: c.remote, ClientID: who.ClientID, Held: why.held, Why: why.why}
	if who.Principal != nil {
		client.User = who.Principal.Name
	}
	c.s.cutOffs.Add(client)
}

// charge brings the account up to date. Less than a chunk is not charged, so that small messages do not touch the node's pool. The
// caller holds the lock.
func (o *output) charge() {
	due := o.held / chunkBytes * chunkBytes
	if due == o.charged {
		return
	}
	if account := o.c.responses.pick(o.written >= router.TrustedBytes); account != o.account {
		o.account.Give(o.charged)
		o.account, o.charged = account, 0
	}
	o.account.Force(due - o.charged)
	o.charged = due
}

// keepsOthersWaiting reports whether a connection with this much pending output must give way.
func (o *output) keepsOthersWaiting(held int64) bool {
	if held <= backlogBytes || o.blockedFor() == 0 { // a writer that has not run yet says nothing about its client
		return false
	}
	pool := o.c.s.o.Responses
	u := pool.Usage(0)
	return u.Waiting > 0 && u.Used > pool.ClientLimit()
}

// shed closes connections until the pending output of all fits again. A client that keeps up may have more than each of a thousand
// frozen ones for a moment, so what counts is its bytes times the duration of its current write.
func (s *server) shed() {
	s.shedding.Lock()
	defer s.shedding.Unlock()
	if s.pending.Load() <= s.o.MemberPendingBytes {
		return
	}
	type candidate struct {
		c     *conn
		score float64
	}
	var all []candidate
	for _, c := range s.all() {
		if held := c.out.holds(); held > 0 {
			all = append(all, candidate{c, float64(held) * (c.out.blockedFor() + time.Millisecond).Seconds()})
		}
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(b.score, a.score) })
	for i := 0; i < len(all) && s.pending.Load() > s.o.MemberPendingBytes; i++ {
		all[i].c.dropSlow(errMemberPending)
	}
}

// yieldToWriters is called between the operations of one read. If they have been copied to so many subscribers that pending output has
// grown by a quarter of its limit since before, it lets the writers work for a moment: otherwise subscribers that keep up would be shed
// before their writers have run. It returns the next value of before.
func (r *reader) yieldToWriters(before int64) int64 {
	s := r.c.s
	if s.pending.Load()-before <= s.o.MemberPendingBytes/4 {
		return before
	}
	r.route.Flush(r.c.gone)
	for until := time.Now().Add(maxFanOutWait); s.pending.Load()-before > s.o.MemberPendingBytes/16 && time.Now().Before(until); {
		<-time.After(time.Millisecond)
	}
	return s.pending.Load()
}

// awaitRoom blocks the reader while its own connection is crowded. It precedes requests whose responses may be large.
func (r *reader) awaitRoom() {
	room := make(chan struct{})
	if !r.c.out.Crowded(func() { close(room) }) {
		return
	}
	r.flush()
	select {
	case <-room:
	case <-r.c.gone:
	}
}

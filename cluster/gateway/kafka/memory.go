package kafka

// What a connection holds is charged to two shares of the node's memory:
//
//	Options.Requests   the bytes of a request, before they are read
//	Options.Responses  what the request is decoded to and its response, before they are built; sessions
//
// So a client that does not read holds nothing that a write needs. In each share, what may be held for long goes on a restricted
// account (see package budget), and leaves half of the share to producers and consumers that keep up. Small responses overdraw a
// full share, so frozen consumers do not keep out metadata, commits or the responses to writes. The records of a fetch have their own
// rules: see fetch_memory.go.

import (
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// account names one of the accounts of a connection.
type account int

const (
	forRecords            account = iota // of Produce requests, once the client has shown that it sends them whole
	forRequests                          // restricted: all other requests
	forResponses                         // those that have found room at once, and the records of a consumer that keeps up
	forRestrictedResponse                // all other responses
	forSessions
	accountCount
)

const (
	// listingBytes is reserved for a response whose size does not follow from its request, until it is known.
	listingBytes = 256 << 10
	// contendedPipeline is how many requests a connection may have in flight while memory for responses is short.
	contendedPipeline = 8
	// maxListings is how many such responses a listener encodes at one time. They are charged only afterwards.
	maxListings = 4
)

var errNoMemory = errors.New("the node has no memory for the response")

// isListing reports whether a small request with this key can have a large response.
func isListing(key int16) bool {
	switch key {
	case keyMetadata, keyOffsetFetch, keyDescribeGroups, keyListGroups, keyDescribeACLs, keyDeleteACLs, keyDescribeConfigs,
		keyDescribeLogDirs, keyListReassignments, keyDescribeClientQuotas, keyDescribeUserCredentials, keyDescribeProducers,
		keyDescribeTransactions, keyListTransactions, keyConsumerGroupDescribe, keyListConfigResources, keyDescribeTopicPartitions,
		keyShareGroupDescribe, keyDescribeShareOffsets:
		return true
	}
	return false
}

// openAccounts opens the accounts under the client's address, and the watches that cut it off when it stalls.
func (c *conn) openAccounts() {
	o, name := &c.s.o, budget.ClientName("", c.login.origin.Network())
	c.accounts = [accountCount]*budget.Account{
		forRecords: o.Requests.Account(name), forRequests: o.Requests.Restricted(name),
		forResponses: o.Responses.Account(name), forRestrictedResponse: o.Responses.Restricted(name), forSessions: o.Responses.Session(name),
	}
	a := &c.accounts
	stalled := func(what string) func(budget.Stall) {
		return func(s budget.Stall) { c.cutOff(s.Held, fmt.Errorf("%s: %w", what, s)) }
	}
	c.reading = a[forRecords].Watch(o.FrameTimeout, stalled("its request is incomplete")).
		Also(a[forRequests], a[forResponses], a[forRestrictedResponse]).Receiving(c.socket)
	c.writing = a[forResponses].Watch(o.FrameTimeout, stalled("its responses are unread")).
		Also(a[forRestrictedResponse], a[forRequests]).Sending(c.socket)
	if o.Security.TLS != nil { // a read returns only whole TLS records
		c.reading.Probe(c.socket.Received)
	}
	c.reading.Pause()
}

// holdsNeededMemory reports whether others need memory that the connection frees by responding.
func (c *conn) holdsNeededMemory() bool {
	a := &c.accounts
	return a[forRequests].Needed() || a[forResponses].Needed() || a[forRestrictedResponse].Needed()
}

// cutOff ends the connection at once, and logs who its client is.
func (c *conn) cutOff(held int64, why error) {
	if c.isDead() {
		return
	}
	client := listener.CutOff{Remote: c.remote, Held: held, Why: why}
	if p := c.login.principal.Load(); p != nil {
		client.User = p.Name
	}
	if id := c.clientID.Load(); id != nil {
		client.ClientID = *id
	}
	c.s.cutOffs.Add(client)
	c.socket.DiscardOnClose()
	c.kill(CauseTimeout)
}

// recordsAccount returns the account for n bytes of records that are yet to arrive. A producer is trusted with twice as much as it has
// sent in whole requests.
func (c *conn) recordsAccount(n int) account {
	if int64(n) <= 2*c.produceBytes {
		return forRecords
	}
	return forRequests
}

// limitPipeline blocks the reader of a connection with many unanswered requests while memory for responses is short, until all are
// answered. It returns false if the connection ends first.
func (c *conn) limitPipeline() bool {
	if c.unanswered.Load() < contendedPipeline || !c.s.o.Responses.Contended() {
		return true
	}
	_, ok := c.credit.Take(c.stop, c.credit.Limit())
	if ok {
		c.credit.Give(c.credit.Limit())
	}
	return ok
}

// charge takes n bytes for the request itself. It blocks; false means that the connection ends.
func (k *call) charge(from account, n int) bool {
	c, began := k.conn, time.Now()
	waited, ok := c.credit.Take(c.stop, int64(n))
	if !ok {
		return false
	}
	waitedToo, ok := c.accounts[from].Take(c.stop, int64(n))
	if !ok {
		c.credit.Give(int64(n))
		return false
	}
	if waited || waitedToo {
		c.s.o.Observer.Throttled(time.Since(began))
	}
	k.cost[from].Add(int64(n))
	return true
}

// adopt makes the call the owner of n bytes that were taken from an account.
func (k *call) adopt(from account, n int64) {
	k.cost[from].Add(n)
	k.conn.credit.Force(n)
}

// reserve takes n bytes for the response, before it is built. It may block the reader. After an error the connection ends.
func (k *call) reserve(n int) error {
	if k.tryReserve(n) {
		return nil
	}
	return k.awaitReserve(k.conn.stop, n)
}

// tryReserve is reserve that does not wait.
func (k *call) tryReserve(n int) (ok bool) {
	responses := k.conn.accounts[forResponses]
	if k.key == keyFetch || k.key == keyShareFetch { // long polls would fill the overdraft
		trusted := k.conn.fetches.trusted.Load() || responses.Held()+int64(n) <= budget.Allowance
		ok = trusted && responses.TakeNow(int64(n))
	} else {
		ok = responses.Overdraw(int64(n))
	}
	if ok {
		k.adopt(forResponses, int64(n))
	}
	return ok
}

// awaitReserve waits for n bytes. The wait has a limit, because the connection may hold bytes that others wait for in the same way.
func (k *call) awaitReserve(stop <-chan struct{}, n int) error {
	c, began := k.conn, time.Now()
	waited, ok := c.accounts[forRestrictedResponse].TakeBy(stop, began.Add(c.s.o.FrameTimeout), int64(n))
	if waited {
		c.s.o.Observer.Throttled(time.Since(began))
	}
	if ok {
		k.adopt(forRestrictedResponse, int64(n))
		return nil
	}
	if time.Since(began) >= c.s.o.FrameTimeout {
		c.cutOff(c.credit.Used(), fmt.Errorf("%w: api key %d has waited %s for %d bytes", errNoMemory, k.key, c.s.o.FrameTimeout, n))
	}
	return errStopping
}

// reserved is what the call holds for its response.
func (k *call) reserved() int {
	return int(k.cost[forResponses].Load() + k.cost[forRestrictedResponse].Load())
}

// force charges n bytes of a response that exist already.
func (k *call) force(n int) {
	k.conn.accounts[forResponses].Force(int64(n))
	k.adopt(forResponses, int64(n))
}

// refund gives n bytes back that were charged, unless the call has been freed.
func (k *call) refund(to account, n int) {
	for {
		cost := k.cost[to].Load()
		if cost < int64(n) {
			return
		}
		if k.cost[to].CompareAndSwap(cost, cost-int64(n)) {
			k.conn.give(to, int64(n))
			return
		}
	}
}

func (c *conn) give(to account, n int64) {
	c.credit.Give(n)
	c.accounts[to].Give(n)
}

// checkFits returns an error for a request with more elements than the share of responses and its overdraft have room for. A smaller one
// that exceeds half of the share runs alone.
func (o *Options) checkFits(elements int) error {
	limit := o.Responses.Limit()
	if most := (limit + limit/4) / elementBytes; limit > 0 && int64(elements) > most {
		return malformed("request of %d topics, partitions or other elements, and this node has memory for %d: split it, or give the node "+
			"more memory", elements, most)
	}
	return nil
}

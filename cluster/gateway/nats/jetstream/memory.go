package jetstream

// Records are read from a stream only when there is memory for them. A Take may wait for minutes, so it cannot reserve its bytes:
//
//  1. While few Takes are in flight and memory is not short, they ask for their full size and reserve nothing.
//  2. Otherwise a Take that may wait asks for at most budget.Allowance.
//  3. If it finds that more is ready, the next Take reserves what the node can spare, and does not wait.
//  4. If the next record is larger than that, the pump waits for memory, and takes this record alone.
//
// So a thousand consumers that wake at once read little, and each of them makes progress. Nothing is delivered and then dropped for lack
// of memory. Once the records are sent, the listener charges them as pending output.

import (
	"bytes"
	"encoding/json"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
)

const (
	// takeFloorBytes is what step 3 asks for when the node has nothing to spare.
	takeFloorBytes = 128 << 10
	// getBytes is reserved for the response to a get of one message. Most are smaller, and Service.gets bounds the others.
	getBytes = 64 << 10
	// pullBytes is the memory of a waiting pull of weight 1.
	pullBytes = 1 << 10
	// bodyBytesPerRequest says that a request with a large body counts as several.
	bodyBytesPerRequest = 64 << 10
)

// clientName is the name under which a client's memory is charged.
func clientName(who caller.Who) string {
	if who.Principal != nil {
		return budget.ClientName(who.Principal.Name, "")
	}
	return budget.ClientName("", listener.Origin{Remote: who.Remote}.Network())
}

// fitted returns how many things of a size fit into a pool, but at most most.
func fitted(pool *budget.Pool, each, most int64) int64 {
	if pool == nil {
		return most
	}
	return max(1, min(most, pool.Limit()/each))
}

// pumpMemory is the memory of a pump's Take.
type pumpMemory struct {
	reserved  *budget.Account // nil: nothing is
	promised  int64           // its part of Service.promised
	delivered int64           // bytes so far
	backlog   bool            // the last Take has left records that are ready
	oversized bool            // and had no room for the first of them
}

// account opens an account for the pump's clients. It is restricted until they have read some deliveries.
func (p *pump) account() *budget.Account {
	who := p.who()
	if p.push != nil && p.listened {
		who, _ = p.cs.s.sender.Listener(p.push.inbox, "", &router.Scope{})
	}
	if p.memory.delivered >= router.TrustedBytes {
		return p.cs.s.responses.Account(clientName(who))
	}
	return p.cs.s.responses.Restricted(clientName(who))
}

// fit shrinks a Take to the memory that it may use, and reports whether that, and not a pull's max_bytes, now limits it.
func (p *pump) fit(t *stream.Take) (limited bool) {
	s, m := p.cs.s, &p.memory
	switch {
	case s.responses == nil || t.Records == 0:
		return false
	case m.oversized:
		t.Records, t.Wait = 1, 0
		return false
	}
	m.promised = int64(t.Bytes)
	if s.promised.Add(m.promised) <= s.responses.Limit()/4 && !s.responses.Contended() {
		return false
	}
	p.releaseMemory()
	room := int64(budget.Allowance)
	if m.backlog {
		m.reserved, t.Wait = p.account(), 0
		held := m.reserved.ReserveSpare(int64(t.Bytes))
		if held < takeFloorBytes && m.reserved.TakeNow(takeFloorBytes-held) {
			held = takeFloorBytes
		}
		room = max(room, held)
	}
	if t.Strict && int64(t.Bytes) <= room {
		return false
	}
	t.Bytes, t.Strict = int(min(int64(t.Bytes), room)), true
	return true
}

// note keeps what the result of a Take says about the next one.
func (m *pumpMemory) note(taken *broker.Taken, limited bool) {
	m.backlog = taken.Ready
	m.oversized = limited && taken.TooLarge && len(taken.Records) == 0
}

// awaitMemory is step 4. It is the pump's call in flight, so that the pump keeps sending heartbeats and ending pulls.
func (p *pump) awaitMemory() {
	account, stop := p.account(), make(chan struct{})
	done := begin(p, func(granted bool, _ error) {
		if granted {
			p.memory.reserved = account
		}
	})
	p.flight.cancel = func() { close(stop) }
	wait := func() {
		_, granted := account.Take(stop, nats.MaxPayloadBytes)
		done(granted, nil)
	}
	if !p.cs.s.spawn(wait) {
		done(false, nil)
	}
}

func (p *pump) releaseMemory() {
	m := &p.memory
	if m.reserved != nil || m.promised != 0 {
		m.reserved.Release()
		p.cs.s.promised.Add(-m.promised)
		m.reserved, m.promised = nil, 0
	}
}

// takePublish charges a batch that is built already. The reader holds its read buffer, so a wait for other connections could deadlock.
// Without room it waits for its own batches instead, and then exceeds the pool by this one. It returns false if the connection ends first.
func (p *publisher) takePublish(n int64) bool {
	if p.account.TakeNow(n) {
		return true
	}
	others := p.bytes.Limit() - n
	if _, ok := p.bytes.Take(p.client.Gone(), others); !ok {
		return false
	}
	p.bytes.Give(others)
	p.account.Force(n)
	return true
}

// reserveGet blocks until there is memory for the response to a get, and returns what frees it. ok is false if the connection ends first.
func (c *session) reserveGet(m *nats.Message) (release func(), ok bool) {
	s, name := c.s, clientName(c.who)
	n, account := int64(getBytes), s.responses.Account(name)
	if hasPrefix(m.Subject, directPrefix) && asksForMany(m.Payload) {
		n = broker.MaxAnswerBytes
	}
	if !account.Overdraw(n) {
		account = s.responses.Restricted(name)
		if _, ok := account.Take(c.client.Gone(), n); !ok {
			return nil, false
		}
	}
	if _, ok := s.gets.Take(c.client.Gone(), 1); !ok {
		account.Release()
		return nil, false
	}
	return func() {
		s.gets.Give(1)
		account.Release()
	}, true
}

// asksForMany reports whether the body of a direct get asks for more than one message.
func asksForMany(body []byte) bool {
	var q getRequest
	return len(bytes.TrimSpace(body)) > 0 && json.Unmarshal(body, &q) == nil && (q.Batch > 1 || len(q.LastOfEach) > 0)
}

package stream

// Priority groups (ADR-42 of NATS) choose among the workers of a queue, which wait on any node. A gateway sends one Take for all its
// workers, with a Claim for each. The core picks the best claim of all Takes, and responds with records for that claim alone.
//
// Between the response and its next Take, a gateway has no claims here, although its workers still wait. So the best rank that it has left
// counts for absentFor, or until it is back:
//
//	node 1 claims 10 records with rank 0, node 2 some with rank 1
//	a record arrives, and goes to node 1
//	the next arrives at once, and waits for node 1's next Take
//
// All this state ends with the incarnation, as in nats-server: after a change of leader the workers compete for a new pin.

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
)

// absentFor is how long worse ranks wait for a gateway that has no Take here. They also wait that long after the first claims of an
// incarnation, while the Takes of the other nodes find the new leader.
const absentFor = 500 * time.Millisecond

// MaxPinIDBytes is the length of the longest pin.
const MaxPinIDBytes = 13

// Claims is the workers for which a Take waits, in the order of their turns.
type Claims struct {
	Gateway uint64        // the same in each Take for these workers; not 0
	PinTTL  time.Duration // not 0: only the pinned worker gets records, and it stays pinned this long after its newest claim
	List    []Claim
}

// Claim is one worker's request for records.
type Claim struct {
	Records int    // 0: it only renews the pin
	Group   string // for events
	Rank    int    // lower ones are served first

	// Bytes and Strict are as in Take, and apply besides those. Take.Extra applies only with them.
	Bytes  int
	Strict bool

	// With either, it gets records only while that many are undelivered, or that many are out.
	MinPending, MinOut int64

	PinID string // that the worker holds; empty: it waits to be pinned
	New   bool   // no Take has had it before
}

// Award is what a Taken means for the Claims, by their indexes.
type Award struct {
	To         int    // gets the deliveries
	PinID      string // with deliveries: the pin that it holds
	Stale      []int  // their PinID is not the queue's
	PassedOver bool   // those were accepted, and there is a record now
	OverLimit  bool   // the next record alone exceeds the Bytes of To
}

// The reasons of Unpinned events.
const (
	unpinnedByRequest = "admin"
	unpinnedByTimeout = "timeout"
)

// priorities is the state of a queue that has had claims.
type priorities struct {
	pin      queue.Pin
	pinGroup string
	pinUntil time.Time
	pinnedBy queue.Delivery // the first with the pin
	absent   []absentGateway
}

type absentGateway struct {
	id    uint64
	rank  int
	until time.Time
	first *queue.Delivery // of its last response, if any
}

// openClaims notes the claims of a Take that has just arrived.
func (c *Core) openClaims(k *taker) {
	s := k.at
	if s.priorities == nil {
		s.priorities = &priorities{absent: []absentGateway{{until: c.now.Add(absentFor)}}}
	}
	c.expirePriorities(s)
	p := s.priorities
	p.absent = slices.DeleteFunc(p.absent, func(a absentGateway) bool { return a.id == k.Claims.Gateway })
	k.award = &Award{}
	for i, claim := range k.Claims.List {
		switch {
		case !claim.New || claim.PinID == "" || p.pin.ID == "":
		case claim.PinID == p.pin.ID:
			p.pinUntil = c.now.Add(k.Claims.PinTTL)
		default:
			k.award.Stale = append(k.award.Stale, i)
		}
	}
}

// closeClaims notes what a Take still claims when it gets its response. A claim that has no room for even one record is over.
func (c *Core) closeClaims(k *taker, delivered []queue.Delivery) {
	rank, rejected := math.MaxInt, k.award.OverLimit && k.Records == 1
	for i, claim := range k.Claims.List {
		if i != k.award.To || claim.Records > len(delivered) && !rejected {
			rank = min(rank, claim.Rank)
		}
	}
	a := absentGateway{id: k.Claims.Gateway, rank: rank, until: c.now.Add(absentFor)}
	if len(delivered) > 0 {
		a.first = new(delivered[0])
	}
	if p := k.at.priorities; rank < math.MaxInt {
		p.absent = append(p.absent, a)
	}
}

func (c *Core) expirePriorities(s *slot) {
	p := s.priorities
	p.absent = slices.DeleteFunc(p.absent, func(a absentGateway) bool { return !a.until.After(c.now) })
	if p.pin.ID != "" && !p.pinUntil.After(c.now) {
		c.unpin(s, p.pinGroup, unpinnedByTimeout)
	}
}

// nextChange returns when time alone changes who gets records; zero: never. p may be nil.
func (p *priorities) nextChange() (at time.Time) {
	if p == nil {
		return at
	}
	for _, a := range p.absent {
		at = earlier(at, a.until)
	}
	return earlier(at, p.pinUntil)
}

// serveClaims responds to the Takes with claims that can have records, or that have stale ones.
func (c *Core) serveClaims(s *slot) {
	c.expirePriorities(s)
	for {
		ready := len(s.takers) > 0 && s.q.Ready(c.wall)
		if i := slices.IndexFunc(s.takers, func(k *taker) bool { return k.hasStale(ready) }); i >= 0 {
			c.giveUp(s.takers[i])
			continue
		}
		if !ready || !c.serveBestClaim(s) {
			return
		}
	}
}

// hasStale reports whether some claims have another pin than the queue. As in nats-server, one that was accepted waits until there
// is a record for which it is passed over.
func (k *taker) hasStale(ready bool) bool {
	if k.Claims == nil {
		return false
	}
	if ready && len(k.award.Stale) == 0 {
		for i, claim := range k.Claims.List {
			if claim.PinID != "" && claim.PinID != k.at.priorities.pin.ID {
				k.award.Stale, k.award.PassedOver = append(k.award.Stale, i), true
			}
		}
	}
	return len(k.award.Stale) > 0
}

// serveBestClaim delivers to the first claim of the best rank, and reports whether there is one. It gets a share of the records, so
// that its equals do not idle.
func (c *Core) serveBestClaim(s *slot) bool {
	p := s.priorities
	var best *taker
	index, rank, equals := 0, math.MaxInt, int64(0)
	for _, a := range p.absent {
		rank = min(rank, a.rank)
	}
	for _, k := range s.takers {
		for i := 0; k.Claims != nil && i < len(k.Claims.List); i++ {
			switch claim := &k.Claims.List[i]; {
			case claim.Rank > rank || s.allowance(k.Claims, claim) <= 0:
			case best == nil || claim.Rank < rank:
				best, index, rank, equals = k, i, claim.Rank, 1
			default:
				equals++
			}
		}
	}
	if best == nil {
		return false
	}
	claim, pins := &best.Claims.List[index], best.Claims.PinTTL > 0
	records := s.allowance(best.Claims, claim)
	if equals > 1 && !pins {
		records = min(records, max((s.q.Pending()+equals-1)/equals, 1))
	}
	taken := c.handOutClaim(best, claim, int(min(records, int64(best.Records), maxTakeRecords)))
	best.award.To = index
	if pins && len(taken.Deliveries) > 0 {
		if p.pin.ID == "" {
			c.pin(s, claim.Group, best.Claims.PinTTL)
			p.pinnedBy = taken.Deliveries[0]
		}
		best.award.PinID = p.pin.ID
	}
	c.deliver(best, taken)
	return true
}

// handOutClaim is handOut within the byte limits of both a Take and one of its claims.
func (c *Core) handOutClaim(k *taker, claim *Claim, records int) (taken Taken) {
	t := k.Take
	if claim.Bytes <= 0 {
		t.Extra = 0
		taken.Deliveries, taken.TooLarge = c.handOut(k.at.q, t, records)
		return taken
	}
	if t.Bytes > 0 && (t.Bytes < claim.Bytes || t.Strict && !claim.Strict) {
		t.Bytes, t.Strict = min(t.Bytes, claim.Bytes), true
		if taken.Deliveries, taken.TooLarge = c.handOut(k.at.q, t, records); len(taken.Deliveries) > 0 || k.Strict {
			return taken
		}
		records = 1 // the Take allows one record of any size
	}
	t.Bytes, t.Strict = claim.Bytes, claim.Strict
	taken.Deliveries, taken.TooLarge = c.handOut(k.at.q, t, records)
	k.award.OverLimit = taken.TooLarge && len(taken.Deliveries) == 0
	return taken
}

// allowance returns how many records a claim may have now, regardless of its rank.
func (s *slot) allowance(of *Claims, claim *Claim) int64 {
	switch all := int64(claim.Records); {
	case of.PinTTL > 0 && claim.PinID != s.priorities.pin.ID:
		return 0
	case claim.MinPending <= 0 && claim.MinOut <= 0, claim.MinOut > 0 && int64(s.q.Out()) >= claim.MinOut:
		return all
	case claim.MinPending > 0:
		return min(all, max(s.q.Pending(), 1)-claim.MinPending+1) // a record that is due again counts too
	}
	return 0
}

func (c *Core) pin(s *slot, group string, ttl time.Duration) {
	p := s.priorities
	p.pin = queue.Pin{ID: strconv.FormatInt(c.uniqueTime().UnixNano(), 36), Since: c.wall}
	p.pinGroup, p.pinUntil = group, c.now.Add(ttl)
	c.report(s, Event{Kind: Pinned, Group: group, PinID: p.pin.ID})
}

func (c *Core) unpin(s *slot, group, reason string) {
	if p := s.priorities; p != nil {
		p.pin, p.pinUntil = queue.Pin{}, time.Time{}
	}
	c.report(s, Event{Kind: Unpinned, Group: group, Reason: reason})
}

// releaseUnsent ends a pin, or the precedence of an absent gateway, whose first delivery has reached no worker. Either would only block
// the queue.
func (c *Core) releaseUnsent(s *slot, settlements []queue.Settlement) {
	p := s.priorities
	if p == nil {
		return
	}
	unsent := func(d *queue.Delivery) bool {
		return d != nil && slices.ContainsFunc(settlements, func(one queue.Settlement) bool {
			return one.Outcome == queue.Unsent && one.Offset == d.Offset && one.Count == d.Count
		})
	}
	p.absent = slices.DeleteFunc(p.absent, func(a absentGateway) bool { return unsent(a.first) })
	if p.pin.ID != "" && unsent(&p.pinnedBy) {
		c.unpin(s, p.pinGroup, unpinnedByTimeout)
	}
}

// pinsClients reports whether queue.Config.Client is that of a JetStream consumer that delivers to one pinned client at a time. Only a
// Take with Claims can hold the pin, so no other gets records.
func pinsClients(cfg queue.Config) bool {
	var settings struct {
		Policy string `json:"priority_policy"`
	}
	return json.Unmarshal(cfg.Client, &settings) == nil && settings.Policy == "pinned_client"
}

// PinnedQueueError is the error for a worker that cannot take part in the pinning of a queue. A Take without Claims gets
// queue.HeldPriority instead, since it may be of a NATS gateway that has yet to learn of the policy.
func PinnedQueueError(name string) error {
	return fault.New(fault.InvalidConfig, "queue %q is a NATS consumer that delivers only to its pinned client", name).
		WithHint("use a queue of another name, or remove the consumer's priority_policy")
}

// dismissUnclaimed ends the waits that cannot get a pin.
func (c *Core) dismissUnclaimed(s *slot) {
	for _, k := range slices.Clone(s.takers) {
		if k.reserves {
			c.dismiss(k, PinnedQueueError(s.name))
		} else if k.Claims == nil {
			c.answer(k, Taken{Hold: queue.HeldPriority})
		}
	}
}

package stream

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
)

func claiming(gateway uint64, pinTTL time.Duration, claim Claim) Take {
	return Take{Name: "q", Records: claim.Records, Claims: &Claims{Gateway: gateway, PinTTL: pinTTL, List: []Claim{claim}}}
}

func worldWithRecords(t *testing.T, n int) *world {
	w := newWorld(1, &config.Stream{})
	put(t, w, "q", queue.Config{})
	for range n {
		got[Published](t, w, Publish{Records: []Proposal{proposal("a", "v")}})
	}
	return w
}

// Goal: a worse rank waits for a gateway that is between two Takes, and only for a while. Method: the better claim is not filled, and its
// gateway does not come back.
func TestRanksWaitForAbsentGateways(t *testing.T) {
	w := worldWithRecords(t, 1)
	better, worse := claiming(1, 0, Claim{Records: 5}), claiming(2, 0, Claim{Records: 5, Rank: 1})
	same(t, "in a new incarnation", got[Taken](t, w, worse).Hold, queue.HeldPriority)
	w.run(2*absentFor, nil)
	same(t, "for the better rank", len(got[Taken](t, w, better).Deliveries), 1)
	got[Published](t, w, Publish{Records: []Proposal{proposal("a", "v")}})
	same(t, "while it is absent", got[Taken](t, w, worse).Hold, queue.HeldPriority)
	worse.Wait = 2 * absentFor
	same(t, "after the wait", len(got[Taken](t, w, worse).Deliveries), 1)
}

// Goal: a pin lasts while new claims have it, and ends if no worker can know it. Method: a first delivery is given back; the next
// holder claims for longer than the pin's time to live, and then stops.
func TestPins(t *testing.T) {
	const ttl = time.Second
	w := worldWithRecords(t, 9)
	standby := claiming(1, ttl, Claim{Records: 1, New: true})
	lost := got[Taken](t, w, standby)
	same(t, "beside a pin", got[Taken](t, w, standby).Hold, queue.HeldPriority)
	got[Done](t, w, Settle{Name: "q", Settlements: []queue.Settlement{{Outcome: queue.Unsent, Count: 1}}})
	id := got[Taken](t, w, standby).Award.PinID
	same(t, "a new pin", id != "" && id != lost.Award.PinID && len(id) <= MaxPinIDBytes, true)
	holder := claiming(2, ttl, Claim{Records: 1, PinID: id, New: true})
	for range 4 {
		w.run(ttl/2, nil)
		same(t, "for the holder", len(got[Taken](t, w, holder).Deliveries), 1)
	}
	w.run(2*ttl, nil)
	same(t, "after its time", described(t, w, "q").Pin.ID, "")
	same(t, "stale claims", len(got[Taken](t, w, holder).Award.Stale), 1)
}

// Goal: a claim that has no room for the next record keeps it from no worse rank. Method: the stream or the gateway finds that out, and
// the worse rank asks at once. The control is a Take that the gateway will repeat with an exact limit.
func TestTooSmallClaimsYield(t *testing.T) {
	for name, c := range map[string]struct {
		records, want int
		strict        bool
	}{"by the stream": {1, 1, true}, "by the gateway": {5, 1, false}, "control": {5, 0, true}} {
		w := worldWithRecords(t, 1)
		better := claiming(1, 0, Claim{Records: 5, Bytes: 1, Strict: c.strict})
		better.Records = c.records
		worse := claiming(2, 0, Claim{Records: 5, Rank: 1})
		got[Taken](t, w, worse)
		w.run(2*absentFor, nil) // the incarnation is not new any more
		same(t, name+": over the limit", got[Taken](t, w, better).Award.OverLimit, c.strict)
		if !c.strict {
			got[Done](t, w, Settle{Name: "q", Settlements: []queue.Settlement{{Outcome: queue.Unsent, Count: 1}}})
		}
		same(t, name, len(got[Taken](t, w, worse).Deliveries), c.want)
	}
}

// Goal: a response keeps the limits of the Take and of the claim that wins, and of no other. Method: each limit as the smaller one, beside
// a worse claim without room.
func TestClaimsHaveTheirOwnLimits(t *testing.T) {
	for _, c := range []struct {
		take, claim int
		strict      bool // the Take
		records     int
		overLimit   bool
	}{
		{1 << 20, 0, false, 5, false}, {1 << 20, 2500, false, 2, false}, {2500, 1 << 20, false, 2, false}, {1, 2500, false, 1, false},
		{1, 2500, true, 0, false}, {1, 500, false, 0, true}, {2500, 500, true, 0, true},
	} {
		w := worldWithRecords(t, 5)
		take := claiming(1, 0, Claim{Records: 5, Bytes: c.claim, Strict: true})
		take.Claims.List = append(take.Claims.List, Claim{Records: 5, Rank: 1, Bytes: 1, Strict: true})
		take.Bytes, take.Strict, take.Extra = c.take, c.strict, 1000
		taken := got[Taken](t, w, take)
		if len(taken.Deliveries) != c.records || taken.Award.OverLimit != c.overLimit {
			t.Errorf("%+v: %d records, %+v", c, len(taken.Deliveries), taken.Award)
		}
	}
}

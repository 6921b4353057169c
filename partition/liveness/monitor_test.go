package liveness

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// pair is nodes 1 and 2, and the heartbeats between them.
type pair struct {
	nodes    [3]*Monitor
	contacts [3]Contact // with the other one
	ended    [3][]Ended
	onTheWay []Heartbeat
	cut      [3]bool // what the node sends is lost
	epoch    uint64
}

func newPair() *pair {
	p := &pair{}
	p.restart(1)
	p.restart(2)
	p.deliver()
	return p
}

func (p *pair) restart(id record.MemberID) {
	p.epoch += 1 << 20
	p.nodes[id], p.contacts[id] = New(id, p.epoch), Contact{State: Down}
	if p.nodes[3-id] != nil {
		p.step(id, Connected{Node: 3 - id})
		p.step(3-id, Connected{Node: id})
	}
}

func (p *pair) step(id record.MemberID, in Input) {
	e := p.nodes[id].Step(in)
	if e.Contacts != nil {
		p.contacts[id] = e.Contacts.Of(3 - id)
	}
	if p.ended[id] = append(p.ended[id], e.Ended...); !p.cut[id] {
		p.onTheWay = append(p.onTheWay, e.Send...)
	}
}

func (p *pair) deliver() {
	for len(p.onTheWay) > 0 {
		h := p.onTheWay[0]
		p.onTheWay = p.onTheWay[1:]
		p.step(h.To, h)
	}
}

func (p *pair) tick(times int) {
	for range times {
		p.step(1, Tick{})
		p.step(2, Tick{})
		p.deliver()
	}
}

func (p *pair) session(t *testing.T) uint64 {
	t.Helper()
	if p.contacts[1].State != Up || p.contacts[1] != p.contacts[2] {
		t.Fatalf("no common session: %+v", p.contacts[1:])
	}
	return p.contacts[1].Session
}

// Goal: a session begins without a tick, lasts, ends on both sides at a one-way cut, and does not come back. Method: two monitors.
func TestSessions(t *testing.T) {
	p := newPair()
	first := p.session(t)
	p.tick(100)
	p.cut[1] = true
	if p.tick(silentTicks - 1); p.session(t) != first {
		t.Error("the session has changed")
	}
	if p.tick(1); p.contacts[1].State != Down || p.contacts[2].State != Down {
		t.Errorf("after the cut: %+v", p.contacts[1:])
	}
	p.cut[1] = false
	if p.tick(1); p.session(t) == first {
		t.Error("the session has come back")
	}
}

// Goal: a node that sends no heartbeats is neither up nor down, and is not sent many. Method: tick one monitor alone.
func TestOlderBuild(t *testing.T) {
	p := &pair{nodes: [3]*Monitor{1: New(1, 1)}}
	p.step(1, Connected{Node: 2})
	p.contacts[1] = Contact{State: Down}
	for range 100 {
		p.step(1, Tick{})
	}
	if p.contacts[1].State != Unknown || len(p.onTheWay) > 25 {
		t.Errorf("%+v after %d heartbeats", p.contacts[1], len(p.onTheWay))
	}
	if p.step(1, Disconnected{Node: 2}); p.contacts[1].State != Down {
		t.Errorf("%+v without a connection", p.contacts[1])
	}
}

// Goal: a heartbeat names only what has changed, and no more than a limit. Method: more ends than one holds.
func TestEndsAreToldOnce(t *testing.T) {
	p := newPair()
	for i := range record.ReplicaID(maxEnded + 5) {
		p.step(1, Ended{Replica: i, Term: 1})
	}
	if p.tick(1); len(p.ended[2]) != maxEnded {
		t.Errorf("%d in the first heartbeat", len(p.ended[2]))
	}
	p.tick(5)
	p.step(1, Tick{})
	if n := len(p.ended[2]); n != maxEnded+5 || p.ended[2][n-1].Session != p.session(t) || len(p.onTheWay[0].Ended) > 0 {
		t.Errorf("%d have arrived, and %d are still sent", n, len(p.onTheWay[0].Ended))
	}
}

// Goal: whatever the network and restarts do, each end in a session arrives or that session ends, and the nodes agree again afterwards.
// Method: seeded loss, repetition and reordering. The control takes the ends out of the heartbeats.
func TestEndsArriveOrSessionEnds(t *testing.T) {
	missed := func(seed uint64, control bool) bool {
		p, rng, told := newPair(), rand.New(rand.NewPCG(seed, 0)), map[record.ReplicaID]uint64{}
		for i := range record.ReplicaID(400) {
			node := record.MemberID(1 + rng.IntN(2))
			switch n := rng.IntN(200); {
			case n == 0:
				p.restart(node)
			case n < 4:
				p.cut[node] = !p.cut[node] && n == 1
			case n < 30:
				p.step(1, Ended{Replica: i, Term: 1})
				told[i] = p.contacts[1].Session
			case n < 90:
				p.step(node, Tick{})
			case len(p.onTheWay) > 0:
				at := rng.IntN(len(p.onTheWay))
				h := p.onTheWay[at]
				if n%10 > 0 {
					p.onTheWay = slices.Delete(p.onTheWay, at, at+1)
				}
				if control {
					h.Offset, h.Ended = h.Offset+uint64(len(h.Ended)), nil
				}
				if n%10 != 1 {
					p.step(h.To, h)
				}
			}
		}
		p.cut = [3]bool{}
		p.tick(2 * silentTicks)
		for id, session := range told {
			if session == p.session(t) && !slices.ContainsFunc(p.ended[2], func(e Ended) bool { return e.Replica == id }) {
				return true
			}
		}
		return false
	}
	for seed := range uint64(500) {
		if missed(seed, false) {
			t.Errorf("seed %d: an end was missed", seed)
		}
	}
	if !missed(1, true) && !missed(2, true) && !missed(3, true) {
		t.Error("the control passes")
	}
}

// Goal: permits are bounded, come in order, skip who has ended, and come back from who keeps them. Method: more replicas than permits.
func TestPermits(t *testing.T) {
	m := New(1, 1)
	var got []record.ReplicaID
	step := func(in Input) { got = append(got, m.Step(in).Permit...) }
	for id := range record.ReplicaID(Permits + 3) {
		step(Want{id})
	}
	step(Want{Permits + 1})
	step(Ended{Replica: Permits, Incarnation: 1})
	if len(got) != Permits || !slices.IsSorted(got) {
		t.Fatalf("granted: %v", got)
	}
	if step(Release{0}); !slices.Equal(got[Permits:], []record.ReplicaID{Permits + 1}) {
		t.Errorf("after a release: %v", got[Permits:])
	}
	for range permitTicks {
		step(Tick{})
	}
	if !slices.Equal(got[Permits:], []record.ReplicaID{Permits + 1, Permits + 2}) {
		t.Errorf("in the end: %v", got[Permits:])
	}
}

// Goal: only the end of a term as leader or of an incarnation is told. Method: pairs of views.
func TestEndedBetween(t *testing.T) {
	follower, leader := &segment.View{Epoch: 2, Incarnation: 7}, &segment.View{Epoch: 2, Incarnation: 7, Leader: true}
	for i, c := range []struct {
		before, now *segment.View
		want        Ended
	}{
		{nil, leader, Ended{}}, {follower, leader, Ended{}}, {leader, leader, Ended{}}, {leader, follower, Ended{Term: 2}},
		{leader, &segment.View{Epoch: 4, Leader: true}, Ended{Term: 2}}, {follower, nil, Ended{Incarnation: 7}},
		{leader, nil, Ended{Term: 2, Incarnation: 7}},
	} {
		if got, ok := EndedBetween(record.TopicPartition{}, c.before, c.now); got != c.want || ok != (c.want != Ended{}) {
			t.Errorf("%d: %+v, %v", i, got, ok)
		}
	}
}

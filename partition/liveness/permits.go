package liveness

import (
	"maps"

	"github.com/millstream-io/millstream/proto/record"
)

// Permits is how many replicas of a node may campaign, transfer leadership or wake up at a time. It is enough to fill the store's
// write groups, and few enough that a small machine responds within raft's timeouts.
const Permits = 128

// permitTicks is the number of ticks after which an unreleased permit is revoked: its replica has crashed or hangs.
const permitTicks = 25

// permits is a semaphore with a queue. The zero value is ready.
type permits struct {
	queue   []record.ReplicaID // includes replicas that have withdrawn
	waiting map[record.ReplicaID]bool
	held    map[record.ReplicaID]int // for how many ticks
}

func (p *permits) want(id record.ReplicaID) {
	if p.waiting == nil {
		p.waiting, p.held = map[record.ReplicaID]bool{}, map[record.ReplicaID]int{}
	}
	delete(p.held, id) // an earlier incarnation had it, or its grant is on the way
	if !p.waiting[id] {
		p.waiting[id] = true
		p.queue = append(p.queue, id)
	}
}

func (p *permits) release(id record.ReplicaID) {
	delete(p.waiting, id)
	delete(p.held, id)
}

func (p *permits) tick() {
	for id := range p.held {
		p.held[id]++
	}
	maps.DeleteFunc(p.held, func(_ record.ReplicaID, ticks int) bool { return ticks >= permitTicks })
}

func (p *permits) grant() (to []record.ReplicaID) {
	for len(p.queue) > 0 && len(p.held) < Permits {
		id := p.queue[0]
		p.queue = p.queue[1:]
		if p.waiting[id] {
			delete(p.waiting, id)
			p.held[id] = 0
			to = append(to, id)
		}
	}
	return to
}

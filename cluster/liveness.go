package cluster

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/heartbeat"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/liveness"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// A replica that is still handling the same message after hungChecks checks, one every hungEvery ticks of the heartbeat, counts as
// stopped. Checks are counted and not timed, since the whole process may have been paused.
const (
	hungEvery  = int(time.Second / liveness.Interval)
	hungChecks = 5
)

// startHeartbeat starts reporting to other nodes that this one is alive, and which of its replicas are not.
func (p *peers) startHeartbeat() (err error) {
	p.contacts.Store(&liveness.Contacts{})
	p.m.system.Register(heartbeat.Kind(func(actors.Identity) heartbeat.Ports {
		watch := &hungWatch{p: p}
		return heartbeat.Ports{
			Self: p.m.id.member, Connected: p.linked, Publish: p.publishContacts, Ended: p.peerEnded, Ticked: watch.tick,
			Send: func(to record.MemberID, h *peerv1.Heartbeat) {
				p.m.system.On(to, heartbeat.KindName, heartbeat.Name, actors.AnyEpoch).Tell(h)
			},
			Permit: func(id record.ReplicaID) { p.tell(id, partition.Permitted{}) },
		}
	}, supervise.Task()))
	if p.heartbeat, err = p.m.system.Activate(heartbeat.KindName, heartbeat.Name, 1); err != nil {
		return fmt.Errorf("start the heartbeat: %w", err)
	}
	return nil
}

// linked lists the connected nodes, including those that the metadata does not name yet.
func (p *peers) linked() (all []record.MemberID) {
	p.connected.Range(func(id, up any) bool {
		if up == true {
			all = append(all, id.(record.MemberID))
		}
		return true
	})
	return all
}

func (p *peers) tell(id record.ReplicaID, in partition.Input) {
	if to := p.m.directory.resident(id); to != nil {
		to.Tell(in)
	}
}

// publishContacts passes c to all replicas, the metadata replica first.
func (p *peers) publishContacts(c liveness.Contacts) {
	for id, was := range *p.contacts.Swap(&c) {
		if linked, _ := p.connected.Load(id); linked == true && was.State == liveness.Up && c[id] != was {
			p.m.config.Logger.Warn("heartbeats with a node were interrupted: it or this node was paused, overloaded or cut off", "peer", id)
		}
	}
	p.tell(p.m.id.metadata, partition.ContactsChanged{})
	if here := p.m.directory.here.Load(); here != nil {
		for _, r := range here.byID {
			if ref := r.ref.Load(); ref != nil && r.topic != nil && !r.readOnly.Load() {
				ref.Tell(partition.ContactsChanged{})
			}
		}
	}
}

func (p *peers) peerEnded(e liveness.Ended) {
	if e.Group == (record.TopicPartition{}) {
		p.tell(p.m.id.metadata, partition.PeerEnded(e))
		return
	}
	for _, r := range p.m.table.Load().ReplicasOfLog(e.Group) {
		if r.Member == p.m.id.member {
			p.tell(r.ID, partition.PeerEnded(e))
		}
	}
}

// livenessPorts connects a replica with the heartbeat. The logs that the cluster itself needs campaign without waiting for a
// permit.
func (p *peers) livenessPorts(to *replica.Ports, r *placed) {
	to.Config.Permits = to.Machine == nil
	to.Config.Contact = func(id record.ReplicaID) liveness.Contact {
		if on, ok := p.on(r.tp, id); ok {
			return p.contacts.Load().Of(on)
		}
		return liveness.Contact{}
	}
	to.Permit = func(e partition.PermitEffect) {
		if e == partition.WantPermit {
			p.heartbeat.Tell(liveness.Want{Replica: r.id})
		} else {
			p.heartbeat.Tell(liveness.Release{Replica: r.id})
		}
	}
	to.Busy = &r.busy
}

// hungWatch finds replicas that do not return from a message. The heartbeats of their node would keep them leaders for ever.
type hungWatch struct {
	p     *peers
	ticks int
	busy  map[*placed]busyCheck // at the last check
}

type busyCheck struct {
	message uint64
	looks   int
}

func (w *hungWatch) tick() {
	here := w.p.m.directory.here.Load()
	if w.ticks++; w.ticks%hungEvery != 0 || here == nil {
		return
	}
	busy := map[*placed]busyCheck{}
	for _, r := range here.byID {
		message := r.busy.Load()
		if message == 0 {
			continue
		}
		is := busyCheck{message: message, looks: 1}
		if was := w.busy[r]; was.message == message {
			is.looks += was.looks
		}
		if busy[r] = is; is.looks == hungChecks {
			w.giveUp(r)
		}
	}
	w.busy = busy
}

func (w *hungWatch) giveUp(r *placed) {
	w.p.m.config.Logger.Error("replica hangs: others take over, and it restarts if it returns", "partition", r.name(), "replica", uint64(r.id))
	w.p.m.directory.turned(r, r.view.Load(), nil)
	if ref := r.ref.Load(); ref != nil {
		ref.Tell(replica.Hung{})
	}
}

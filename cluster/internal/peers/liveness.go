package peers

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/heartbeat"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/internal/directory"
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
func (p *Peers) startHeartbeat() (err error) {
	p.c.System.Register(heartbeat.Kind(func(actors.Identity) heartbeat.Ports {
		watch := &hungWatch{p: p}
		return heartbeat.Ports{
			Self: p.self, Connected: p.linked, Publish: p.publishContacts, Ended: p.peerEnded, Ticked: watch.tick,
			Send: func(to record.MemberID, h *peerv1.Heartbeat) {
				p.c.System.On(to, heartbeat.KindName, heartbeat.Name, actors.AnyEpoch).Tell(h)
			},
			Permit: func(id record.ReplicaID) { p.tell(id, partition.Permitted{}) },
		}
	}, supervise.Task()))
	if p.heartbeat, err = p.c.System.Activate(heartbeat.KindName, heartbeat.Name, 1); err != nil {
		return fmt.Errorf("start the heartbeat: %w", err)
	}
	return nil
}

// linked lists the connected nodes, including those that the metadata does not name yet.
func (p *Peers) linked() (all []record.MemberID) {
	p.connected.Range(func(id, up any) bool {
		if up == true {
			all = append(all, id.(record.MemberID))
		}
		return true
	})
	return all
}

func (p *Peers) tell(id record.ReplicaID, in partition.Input) {
	if to := p.c.Directory.Resident(id); to != nil {
		to.Tell(in)
	}
}

// publishContacts passes c to all replicas, the metadata replica first.
func (p *Peers) publishContacts(c liveness.Contacts) {
	for id, was := range *p.contacts.Swap(&c) {
		if linked, _ := p.connected.Load(id); linked == true && was.State == liveness.Up && c[id] != was {
			p.c.Logger.Warn("heartbeats with a node were interrupted: it or this node was paused, overloaded or cut off", "peer", id)
		}
	}
	p.tell(p.metadata, partition.ContactsChanged{})
	for r := range p.c.Directory.Residents().Replicas() {
		if ref := r.Ref(); ref != nil && r.Topic() != nil && !r.IsReadOnly() {
			ref.Tell(partition.ContactsChanged{})
		}
	}
}

func (p *Peers) peerEnded(e liveness.Ended) {
	if e.Group == (record.TopicPartition{}) {
		p.tell(p.metadata, partition.PeerEnded(e))
		return
	}
	for _, r := range p.c.Table().ReplicasOfLog(e.Group) {
		if r.Member == p.self {
			p.tell(r.ID, partition.PeerEnded(e))
		}
	}
}

// livenessPorts connects a replica with the heartbeat. The logs that the cluster itself needs campaign without waiting for a
// permit.
func (p *Peers) livenessPorts(to *replica.Ports, r *directory.Replica) {
	to.Config.Permits = to.Machine == nil
	to.Config.Contact = func(id record.ReplicaID) liveness.Contact {
		if on, ok := p.NodeOf(r.Partition(), id); ok {
			return p.contacts.Load().Of(on)
		}
		return liveness.Contact{}
	}
	to.Permit = func(e partition.PermitEffect) {
		if e == partition.WantPermit {
			p.heartbeat.Tell(liveness.Want{Replica: r.ID()})
		} else {
			p.heartbeat.Tell(liveness.Release{Replica: r.ID()})
		}
	}
}

// hungWatch finds replicas that do not return from a message. The heartbeats of their node would keep them leaders for ever.
type hungWatch struct {
	p     *Peers
	ticks int
	busy  map[*directory.Replica]busyCheck // at the last check
}

type busyCheck struct {
	message uint64
	looks   int
}

func (w *hungWatch) tick() {
	if w.ticks++; w.ticks%hungEvery != 0 {
		return
	}
	busy := map[*directory.Replica]busyCheck{}
	for r := range w.p.c.Directory.Residents().Replicas() {
		message := r.Busy()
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

func (w *hungWatch) giveUp(r *directory.Replica) {
	w.p.c.Logger.Error("replica hangs: others take over, and it restarts if it returns", "partition", r.Name(), "replica", uint64(r.ID()))
	w.p.c.Directory.Turned(r, r.View(), nil)
	if ref := r.Ref(); ref != nil {
		ref.Tell(replica.Hung{})
	}
}

// Ended implements directory.Peers.
func (p *Peers) Ended(e liveness.Ended) { p.heartbeat.Tell(e) }

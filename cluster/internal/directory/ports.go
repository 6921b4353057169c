package directory

import (
	"cmp"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	groupactor "github.com/millstream-io/millstream/actors/group"
	"github.com/millstream-io/millstream/actors/replica"
	txnactor "github.com/millstream-io/millstream/actors/txn"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/damage"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// replicaPorts gives a life of a replica what it works with.
func (d *Directory) replicaPorts(id actors.Identity) replica.Ports {
	p := d.Named(id.Name)
	if p == nil { // the table dropped it in this moment: its stop is on the way
		return replica.Ports{}
	}
	ports := replica.Ports{
		Store: d.c.Storage.Reader, View: &p.view, Shown: p.bell.Ring, Machine: MachineOf(p.topic),
		Config: partition.Config{
			Group: p.tp, Name: p.Name(), ID: p.id, Voters: p.voters, Join: p.joins, Written: d.hasWritten(p), Settings: *p.settings.Load(),
			RecoveredIn: p.recoveredIn, Shortage: d.c.Memory.Shortage,
			Logger: d.c.RaftLogger, Observer: d.replicaObserver(p.id), MaxTailCacheBytes: memory.LeastTailShare,
		},
	}
	if len(p.voters) == 1 && p.topic != nil && !p.topic.Internal {
		ports.Config.SkipTerms, ports.Config.FirstTerm = d.services.Repairs.Terms(p)
	}
	ports.Turned = func(before, now *segment.View) { d.Turned(p, before, now) }
	if p.recoveredIn > 0 {
		ports.Prepare = func() error { return d.services.Repairs.GiveUp(p, p.recoveredIn) }
	}
	if d.services.Peers != nil {
		ports.Busy = &p.busy
		d.services.Peers.ConnectReplica(&ports, p)
	}
	leads := func(beside string) func(record.Epoch) {
		return func(term record.Epoch) { d.leads(id.Name, beside, term) }
	}
	switch {
	case p.topic == nil:
		ports.Applied = func(machine partition.Machine) { d.services.Publish(machine.(*meta.Machine).Table()) }
		if ports.Leads = leads(controller.KindName); d.services.Peers != nil { // all may have been off: then only the log tells where they are
			ports.Replayed = ports.Applied
		}
	case p.topic.Name == config.OffsetsTopic:
		ports.Leads, ports.Enlist = leads(groupactor.WakerKind), d.services.Enlisting(p)
	case p.topic.Name == config.TransactionsTopic:
		ports.Leads = leads(txnactor.WakerKind)
	case p.topic.Name == config.QueuesTopic && p.topic.Internal:
		ports.Leads = d.services.Streams.QueueStateLeadershipChanged
	default:
		ports.Enlist = d.services.Enlisting(p)
		ports.Leads = func(term record.Epoch) { d.services.Streams.LeadershipChanged(p, term) }
		ports.PrepareTransfer, ports.AbandonTransfer = d.services.Streams.TransferPorts(id.Name)
		ports.Config.SnapshotEntries, ports.Config.SnapshotBytes = replayShare(len(d.here.Load().byID))
	}
	return ports
}

// MachineOf returns what makes the machine behind the logs of a topic, or of the metadata for nil; nil for a plain topic.
func MachineOf(t *placement.Topic) func() partition.Machine {
	switch {
	case t == nil:
		return func() partition.Machine { return meta.New() }
	case t.Name == config.OffsetsTopic:
		return func() partition.Machine { return group.New() }
	case t.Name == config.TransactionsTopic:
		return func() partition.Machine { return txn.New() }
	case t.Name == config.QueuesTopic && t.Internal:
		return func() partition.Machine { return queuestate.New() }
	}
	return nil
}

// newReadOnly makes a life of what serves a damaged partition.
func (d *Directory) newReadOnly(id actors.Identity) actors.Actor {
	r := &readOnly{p: d.Named(id.Name), store: d.c.Storage.Reader}
	if r.p != nil {
		r.why, r.lostWrites = *r.p.failed.Load(), d.services.Repairs.LostWrites(r.p)
		d.c.Logger.Error("partition takes no writes", "topic", r.p.TopicName(), "partition", r.p.tp.Partition, "hint", r.remedy())
	}
	return r
}

// tellReplica lets a replica know that its log is damaged: it leaves leading to others, where there are any.
func (d *Directory) tellReplica(id record.ReplicaID, err error) {
	if p := d.here.Load().byID[id]; p != nil {
		if ref := p.ref.Load(); ref != nil {
			ref.Tell(partition.Damaged{Err: err})
		}
	}
}

// replicaName names a replica for those who have to mend it. One that the table does not name, or not yet, is
// called by its id.
func (d *Directory) replicaName(id record.ReplicaID) (topic string, p record.Partition, class state.Class) {
	if at := d.here.Load().byID[id]; at != nil {
		return at.TopicName(), at.tp.Partition, at.settings.Load().Class
	}
	return damage.ByID(id)
}

// replicaObserver is what a replica is observed by, over all its lives.
func (d *Directory) replicaObserver(id record.ReplicaID) partition.Observer {
	if o := d.c.Observer; o != nil {
		return *o
	}
	return d.c.Metrics.Partition(id)
}

// Forget ends the metrics of a replica that the table has taken away. One that ended by itself is still
// looked for.
func (d *Directory) Forget(id actors.Identity, err error) {
	n, parseErr := strconv.ParseUint(id.Name, 10, 64)
	must(parseErr == nil, "replica actor named %q", id.Name)
	if err == nil && d.Named(id.Name) == nil { // a recovery or a repair starts a replica anew
		d.c.Metrics.Forget(record.ReplicaID(n))
		d.c.Storage.Damage.Forget(record.ReplicaID(n))
	}
}

// Proposing returns the function with which the controller of a term writes to the metadata log.
func (d *Directory) Proposing(term record.Epoch) func(frame []byte, deadline time.Time, done func(error)) {
	return func(frame []byte, deadline time.Time, done func(error)) {
		r, ok := d.Replica(record.TopicPartition{})
		must(ok, "no metadata replica")
		p := partition.Propose{Epoch: term, Frame: frame, Deadline: deadline}
		broker.Ask(r.Ref, deadline, p, func(a partition.Reply, err error) { done(controller.Refusal(cmp.Or(err, a.Err))) })
	}
}

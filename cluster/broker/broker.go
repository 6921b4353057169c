package broker

import (
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/cluster/internal/validation"
	"github.com/millstream-io/millstream/cluster/observe/traffic"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Replica is how to reach a replica that lives on this member: its actor, and what readers may see of it. The
// view is nil until the replica has loaded its log, and again once it has stopped.
type Replica struct {
	Ref  actors.Ref
	View *atomic.Pointer[segment.View]
	Bell *Bell // is rung whenever View has changed; nil: readers wait at the actor
	Err  error // why there is no view and will be none; nil while there is hope
}

// Directory finds what lives on this member. It is safe for concurrent use and does not block.
type Directory interface {
	Replica(record.TopicPartition) (Replica, bool)
	Controller() (actors.Ref, bool)
	// Elsewhere is what another member has told of a partition that it leads.
	Elsewhere(record.TopicPartition) (Leadership, bool)
	// Transactor finds the coordinator of a transactional id that this member decides for, beginning its life where it has none.
	Transactor(id string) (actors.Ref, error)
	// Stream finds the actor of a stream whose partition this member leads, beginning its life where it has none.
	// While the last life is ending, the error has ErrStreamStopping inside.
	Stream(record.TopicPartition) (actors.Ref, error)
	GroupDirectory
}

// Config is what a Broker works with. All fields but Settle are required.
type Config struct {
	Self      record.MemberID
	Table     *atomic.Pointer[placement.Table]
	Directory Directory
	Store     state.LogStore
	Submit    func(job func()) error // runs a job that may block, on a bounded pool; an error means that it will not run
	Now       func() time.Time
	Logger    *slog.Logger // says when the disk is full, and when it is not any more
	Apps      Applications // this member's

	// Remote reads what is only in the object store. Nil: the node has none.
	Remote *remotelog.Reader

	// Validator checks the schema ids of records, for topics that ask for it. Nil: the node has no registry.
	Validator *validation.Validator

	// Runs reports whether this member runs an application. It must not block. Nil: it runs none.
	Runs func(app string) bool
	// Hosted supplies the members that the groups of applications and sinks show. It may be nil.
	Hosted HostedGroups

	// Ahead is how far the clock of this member is ahead of what most members say, when it says now. nil: not at all.
	Ahead func(now time.Time) time.Duration

	Damage func() DamageReport // must not block

	// Traffic counts what clients write and read here. Nil: nobody does.
	Traffic *traffic.Table

	// Settle runs done when the table has what the controller has just answered, or time is up. It must not block. Nil:
	// it has it at once, because the controller is always here.
	Settle func(deadline time.Time, done func(caughtUp bool))

	// Cluster returns the port that reaches every node. Nil: there is only this one.
	Cluster func() Inner

	// DecompressedBytes is the most that a produced batch may decompress to. Zero: record.MaxDecompressedBytes.
	DecompressedBytes int

	// OnlyKnownTopics says that nobody makes a topic for dead letters.
	OnlyKnownTopics bool

	AutoCreate   bool
	MemberConfig func() []config.Entry // what DescribeConfigs tells of this member
	Loggers      Loggers               // nil: levels cannot be changed

	// LeaderOf finds the actor of the replica that leads a partition, on whichever member.
	LeaderOf func(record.TopicPartition) (actors.Ref, bool)

	// Probe asks a member, this one too, how it is at this moment. done runs exactly once. Nil: only the controller is asked.
	Probe func(m record.MemberID, p controller.Probe, deadline time.Time, done func(controller.Probed, error))

	// Examine has replicas verified and repaired by their nodes, unless those are away. done runs exactly once, with the logs that a
	// partition could continue with, and the first error. Nil: logs are not read.
	Examine func(replicas []placement.Replica, within time.Duration, done func([]ExaminedLog, error))

	// KeepLoss saves a loss on this node until the metadata can record it, and PendingLosses lists those. Nil: none is kept.
	KeepLoss      func(l meta.Loss, done func(error))
	PendingLosses func() []meta.Loss
	// CheckStore asks the object store of tiered topics whether it answers. done runs exactly once, within timeout. May be nil.
	CheckStore func(timeout time.Duration, done func(error))
	// BackupsInStore is passed on in each Overview.
	BackupsInStore bool
	// JoinAddresses is how many addresses the node's setting join has.
	JoinAddresses int
	// Shortage returns an error while the node is nearly out of memory. May be nil.
	Shortage func() error

	// Serves reports whether readers may be sent to a replica on another member. Nil: to none.
	Serves func(placement.Replica) bool

	// Volume is where the logs are, the size of its volume and what may still be written there in bytes, -1 where
	// nobody knows. It may block.
	Volume func() (path string, total, usable int64)

	// Tiering describes a tiered partition that this node leads. It must not block; nil means no tiered storage.
	Tiering func(record.TopicPartition, *segment.View) Tiering
}

// Broker implements Port over the replicas of this member.
type Broker struct {
	Applications
	Catalog

	c       Config
	watches atomic.Uint64 // last watch id given
	full    atomic.Bool   // the last write was refused for lack of room
	sizes   sizes

	shareFetchMs atomic.Int64 // when the last ShareFetch arrived

	inspector *inspector
	recent    recentBatches
	early     earlyStarts
}

var _ Port = (*Broker)(nil)

// New makes a Broker.
func New(c Config) *Broker {
	return &Broker{Applications: c.Apps, Catalog: NewCatalog(c.Self, c.Table), c: c, inspector: newInspector(c.DecompressedBytes)}
}

// clocksMs is what time it is for this member and for most members, in ms since 1970.
func (b *Broker) clocksMs() (own, middle int64) {
	now := b.c.Now()
	if b.c.Ahead == nil {
		return now.UnixMilli(), now.UnixMilli()
	}
	return now.UnixMilli(), now.Add(-b.c.Ahead(now)).UnixMilli()
}

// AutoCreate implements Port.
func (b *Broker) AutoCreate() bool { return b.c.AutoCreate }

// Leader implements Port. While nobody is known to lead, the first replica is named whose member is there: it may be
// the leader soon, and knows who is. Some clients give up where they hear of nobody.
func (b *Broker) Leader(_ Who, ref TopicRef, p record.Partition) Leadership {
	t, err := b.topic(ref.Name, ref.ID)
	if err != nil || int(p) >= len(t.Partitions) || p < 0 {
		return Leadership{}
	}
	if l := b.leadership(record.TopicPartition{Topic: t.ID, Partition: p}, t.Partitions[p].All()); l.Known {
		return l
	}
	for _, r := range t.Partitions[p].Replicas {
		if m := b.Table().Members[r.Member]; m != nil && !m.Away {
			return Leadership{Member: r.Member, Epoch: record.NoEpoch, Known: true}
		}
	}
	return Leadership{}
}

// leadership is who is known to lead a log with these replicas: by the replica here, or by what the leader has told.
func (b *Broker) leadership(tp record.TopicPartition, all []placement.Replica) Leadership {
	told, known := b.c.Directory.Elsewhere(tp)
	if r, ok := b.c.Directory.Replica(tp); ok {
		if v := r.View.Load(); v != nil && (!known || v.Epoch > told.Epoch) {
			for _, lead := range all {
				if lead.ID == v.LeaderReplica {
					return Leadership{Member: lead.Member, Epoch: v.Epoch, Known: true, Ready: v.Ready, InSync: membersOf(all, v.InSync)}
				}
			}
		}
	}
	return told
}

// LeaderOfLog is who leads a partition, 0 where nobody is known to, and the members whose voters keep up.
func (b *Broker) LeaderOfLog(tp record.TopicPartition) (record.MemberID, []record.MemberID) {
	all := b.Table().ReplicasOfLog(tp)
	switch l := b.leadership(tp, all); {
	case !l.Known:
		return 0, nil
	case l.InSync == nil: // it is alone, or has only just been elected
		return l.Member, []record.MemberID{l.Member}
	default:
		return l.Member, l.InSync
	}
}

// membersOf is where replicas live.
func membersOf(all []placement.Replica, ids []record.ReplicaID) (on []record.MemberID) {
	for _, r := range all {
		if slices.Contains(ids, r.ID) && !slices.Contains(on, r.Member) {
			on = append(on, r.Member)
		}
	}
	return on
}

// route finds the replica of a partition on this member.
func (b *Broker) route(name string, id record.TopicID, p record.Partition) (*placement.Topic, Replica, error) {
	t, err := b.topic(name, id)
	if err != nil {
		return nil, Replica{}, err
	}
	if p < 0 || int(p) >= len(t.Partitions) {
		return t, Replica{}, fault.New(fault.UnknownTopicOrPartition, "topic %q has no partition %d, it has %d",
			t.Name, p, len(t.Partitions)).WithHint("partitions are numbered from 0")
	}
	r, ok := b.c.Directory.Replica(record.TopicPartition{Topic: t.ID, Partition: p})
	if t.Restoring {
		return t, Replica{}, fault.New(fault.LeaderNotAvailable, "topic %s is being restored from a backup", t.Name).
			WithHint("wait for the restore; if none runs, fill the topic with millstream backup restore --topic, or delete it")
	}
	if !ok {
		return t, Replica{}, b.noReplicaHere(fault.LeaderNotAvailable, fmt.Sprintf("partition %s/%d", t.Name, p), t.Partitions[p])
	}
	return t, r, nil
}

// view routes to a partition and returns what readers may see of it, refusing a reader whose leader epoch is
// not this replica's (KIP-320).
func (b *Broker) view(name string, id record.TopicID, p record.Partition, epoch record.Epoch) (
	*segment.View, Replica, error) {
	t, r, err := b.route(name, id, p)
	if err != nil {
		return nil, r, err
	}
	v := r.View.Load()
	if v == nil && r.Err != nil {
		return nil, r, fault.New(fault.CodeOf(r.Err), "partition %s/%d cannot be read: %w", t.Name, p, r.Err)
	}
	if v == nil {
		return nil, r, fault.New(fault.LeaderNotAvailable, "partition %s/%d is loading its log", t.Name, p).
			WithHint("retry in a moment")
	}
	switch {
	case v.Witness:
		return nil, r, fault.New(fault.NotLeader, "the replica of %s/%d on this node is damaged", t.Name, p).
			WithHint("refresh the metadata and ask the leader")
	case epoch == record.NoEpoch || epoch == v.Epoch:
		return v, r, nil
	case epoch < v.Epoch:
		return nil, r, fault.New(fault.FencedLeaderEpoch, "leader epoch %d of %s/%d is over, it is %d",
			epoch, t.Name, p, v.Epoch).WithHint("refresh the metadata")
	}
	return nil, r, fault.New(fault.UnknownLeaderEpoch, "leader epoch %d of %s/%d is not known here yet, it is %d",
		epoch, t.Name, p, v.Epoch).WithHint("retry in a moment")
}

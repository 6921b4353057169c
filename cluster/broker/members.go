package broker

import (
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Members is the part of Port that reports the state of the nodes, and moves replicas and leadership between them.
type Members interface {
	// Overview reports which nodes are up and which partitions are unhealthy. It completes within a few seconds, even without a
	// controller.
	Overview(who Who, deadline time.Time, done func(Overview))
	// AlterReplicas changes the replication factor of topics. It returns results in the order of r, once the controller has
	// decided.
	AlterReplicas(who Who, r []ReplicaCount, validateOnly bool, deadline time.Time, done func([]TopicResult))
	// ReplaceMember moves the replicas of node old to node new, or to all other nodes if new is 0.
	ReplaceMember(who Who, old, new record.MemberID, deadline time.Time, done func(error))
	// TransferLeader asks the leader of a partition to transfer leadership to node to, or to a node of its choice if to is 0.
	// Success means that the request was sent, not that the transfer happened. A named node becomes the preferred leader.
	TransferLeader(who Who, p PartitionName, to record.MemberID) error
	Operating
}

// ReplicaCount is the requested replication factor of a topic, -1 for the default.
type ReplicaCount struct {
	Topic    string
	Replicas int
}

// AlterReplicas implements Port.
func (b *Broker) AlterReplicas(_ Who, r []ReplicaCount, validateOnly bool, deadline time.Time, done func([]TopicResult)) {
	m := controller.AlterReplicas{ValidateOnly: validateOnly, Deadline: deadline}
	for _, c := range r {
		m.Topics = append(m.Topics, meta.ReplicaChange{Topic: c.Topic, Replicas: c.Replicas})
	}
	ask(b, deadline, m, func(a controller.ReplicasAltered, err error) {
		out := make([]TopicResult, len(r))
		for i := range out {
			out[i] = TopicResult{Topic: r[i].Topic, Err: err}
			if err == nil {
				out[i].Err = a.Errs[i]
			}
		}
		done(out)
	})
}

// ReplaceMember implements Port.
func (b *Broker) ReplaceMember(_ Who, old, new record.MemberID, deadline time.Time, done func(error)) {
	m := controller.ReplaceMember{Old: old, New: new, Deadline: deadline}
	ask(b, deadline, m, func(_ controller.Done, err error) { done(err) })
}

// TransferLeader implements Port.
func (b *Broker) TransferLeader(_ Who, p PartitionName, to record.MemberID) error {
	tp, where, err := b.partition(p)
	if err != nil {
		return err
	}
	replica, ok := where.On(to)
	switch {
	case to != 0 && !ok:
		return fault.New(fault.InvalidReplicaAssignment, "node %d has no replica of %s/%d", to, p.Topic, p.Partition).
			WithHint("name a node that has a replica")
	case to != 0 && b.Table().Members[to].State != placement.StateActive:
		return fault.New(fault.InvalidReplicaAssignment, "node %d is %s", to, b.Table().Members[to].State).
			WithHint("name another one, or first: millstream cluster undrain %d", to)
	case len(where.All()) == 1:
		return fault.New(fault.InvalidReplicaAssignment, "%s/%d has only one replica, so no other can take over", p.Topic, p.Partition).
			WithHint("give the topic three replicas")
	}
	leader, ok := b.c.LeaderOf(tp)
	if !ok {
		return fault.New(fault.LeaderNotAvailable, "%s/%d has no known leader", p.Topic, p.Partition).WithHint("try again in a moment")
	}
	leader.Tell(partition.TransferLeader{To: replica.ID, Reason: "transfer request"})
	if to != 0 && meta.KnowOperations(b.Table()) == nil {
		pin := controller.PinLeader{Partition: tp, Member: to, Deadline: b.c.Now().Add(controllerTimeout)}
		AskController(b.c.Directory, pin.Deadline, pin, func(_ controller.Done, err error) {
			if err != nil {
				b.c.Logger.Warn("leader not pinned: the balancer may move it back", "topic", p.Topic, "partition", p.Partition, "err", err)
			}
		})
	}
	return nil
}

package broker

import (
	"cmp"
	"iter"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// LocalReplica is a replica on this node, for the components that work next to it. No method blocks, and all are safe for concurrent
// use.
type LocalReplica interface {
	ID() record.ReplicaID
	Partition() record.TopicPartition
	// Topic is the topic as it was when the replica was placed; nil for the metadata log.
	Topic() *placement.Topic
	// TopicName also names the metadata log.
	TopicName() string
	// Name is "topic/3", for messages.
	Name() string
	// View is the latest published view; nil before the first one and after the replica has failed.
	View() *segment.View
	// Ref is the replica's actor; nil before it has started.
	Ref() *actors.Ref
	// Term is the raft term in which the replica leads and is ready. Errors: fault.NotLeader, fault.LeaderNotAvailable.
	Term() (uint64, error)
}

// LocalReplicas is an immutable set of the replicas on this node. Two values are equal if the set has not changed between them.
type LocalReplicas interface {
	// ByID returns nil for a replica that is not on this node.
	ByID(record.ReplicaID) LocalReplica
	// Serving returns the replica that serves a partition's clients, or nil.
	Serving(record.TopicPartition) LocalReplica
	All() iter.Seq[LocalReplica]
}

// QueryMachine sends a query to the state machine of a leading replica, and passes a response of type A to done.
func QueryMachine[A any](replica actors.Ref, query any, deadline time.Time, done func(A, error)) {
	Ask(replica, deadline, partition.Query{Question: query, Deadline: deadline}, func(r partition.Reply, err error) {
		a, _ := r.Answer.(A)
		done(a, cmp.Or(err, r.Err))
	})
}

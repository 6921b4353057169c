package controller

import (
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
)

// InitCluster names a new cluster; answered by Done. Naming it again with the same id is no fault. Metadata
// is the replica id of the first member's metadata replica.
type InitCluster struct {
	ClusterID string
	Metadata  record.ReplicaID
	Deadline  time.Time
}

// JoinCluster asks for a place in the cluster, for a data directory that has none; answered by Joined. Asking again for the
// same directory gets the same answer.
type JoinCluster struct {
	Directory uint64 // random number of the data directory, kept in it before this is sent; never 0
	Link      string // where other members reach the new one, "host:port"
	Newest    uint32 // meta.Newest of its build
	Deadline  time.Time
}

// Joined answers JoinCluster: the cluster, the id of the new member, and that of its replica of the metadata log, which gets
// the log from others.
type Joined struct {
	Cluster  string
	Member   record.MemberID
	Metadata record.ReplicaID
}

// RegisterMember makes a member, and where its doors are, known; answered by Done. Repeating it is no fault. All from Link to
// Newest is zero for a member that no other can reach. Errors: fault.FencedInstanceID for an older start, or another life of
// the same one: that data directory is a copy, and must not be used. A start that is refused must not be counted, or else the
// copy would pass once it was tried often enough.
type RegisterMember struct {
	ID       record.MemberID
	Address  string // advertised "host:port" of the Kafka door, empty without one
	Rack     string
	Link     string           // where other members reach it, "host:port"
	GRPC     string           // advertised "host:port" of the gRPC door, empty without one
	Metadata record.ReplicaID // its replica of the metadata log
	Start    uint64           // how often it was started, this time included
	Life     uint64           // random number of this run of the process
	Newest   uint32           // meta.Newest of its build
	Deadline time.Time

	Listeners string `json:",omitempty"` // see placement.Member
}

// Here says that a member is there; answered by MembersListed. Each member that others can reach sends it every
// placement.Beat, and is marked away once it was not heard of for placement.Lease. Errors: fault.FencedInstanceID as for
// RegisterMember: the member must end; fault.InvalidRequest for one that has not registered.
type Here struct {
	Member    record.MemberID
	Start     uint64
	Life      uint64
	FreeBytes int64 // that the volume of its logs still takes
	ClockMs   int64 // what its clock says, in ms since 1970
	Deadline  time.Time

	Report *placement.Report          `json:",omitempty"` // nil from release 0.2.0
	Copies []Copy                     `json:",omitempty"` // of the moves that it leads
	Sizes  map[record.ReplicaID]int64 `json:",omitempty"` // in bytes, of its larger logs; only now and then
}

// Copy is how far the new replicas of a partition have come, in entries.
type Copy struct {
	Partition   record.TopicPartition
	Done, Total uint64
}

// ListMembers asks what this controller has heard of the members; answered by MembersListed.
type ListMembers struct{}

// MembersListed answers ListMembers, ascending by member. Who was not heard of since the controller began is not in it.
type MembersListed struct {
	Members []MemberState

	Voters, InSync []record.MemberID   `json:",omitempty"` // of the metadata log
	Stalled        []MoveState         `json:",omitempty"` // the first moves that make no progress
	StalledTotal   int                 `json:",omitempty"`
	Blocked        []placement.Blocked `json:",omitempty"` // the first replicas that have to move, and cannot
	BlockedTotal   int                 `json:",omitempty"`
}

// MemberState is what a member said last.
type MemberState struct {
	Member    record.MemberID
	Silent    time.Duration // since then
	FreeBytes int64         // that the volume of its logs still takes
	Ahead     time.Duration // of its clock before the controller's, with the way of the message

	Report *placement.Report `json:",omitempty"`
}

// CreateTopics asks for topics; answered by TopicsCreated. With ValidateOnly nothing is made. A name that
// stands in it twice is refused each time.
type CreateTopics struct {
	Topics       []meta.NewTopic
	ValidateOnly bool
	Deadline     time.Time
}

// TopicsCreated answers CreateTopics, in the order of the request.
type TopicsCreated struct{ Topics []TopicCreated }

// TopicCreated is one topic of TopicsCreated. ID is zero for a topic that was only validated. Where Err is
// not nil only Name counts.
type TopicCreated struct {
	Name       string
	ID         record.TopicID
	Partitions int32
	Replicas   int16
	Config     config.Topic
	Err        error
}

// DeleteTopics asks for topics to go; answered by TopicsDeleted. A topic that is named twice is refused
// each time.
type DeleteTopics struct {
	Topics   []meta.TopicRef
	Deadline time.Time
}

// TopicsDeleted answers DeleteTopics, in the order of the request.
type TopicsDeleted struct{ Topics []TopicDeleted }

// TopicDeleted is one topic of TopicsDeleted. Name and ID are both there for a topic that existed.
type TopicDeleted struct {
	Name string
	ID   record.TopicID
	Err  error
}

// CreatePartitions asks for topics to grow; answered by PartitionsCreated. With ValidateOnly nothing grows.
// A name that stands in it twice is refused each time.
type CreatePartitions struct {
	Topics       []meta.MorePartitions
	ValidateOnly bool
	Deadline     time.Time
}

// PartitionsCreated answers CreatePartitions: one error, or nil, for each topic of the request.
type PartitionsCreated struct{ Errs []error }

// AlterTopics asks for the configuration of topics to change; answered by TopicsAltered. The changes of one
// topic are taken together or not at all. With ValidateOnly nothing changes. A name that stands in it twice
// is refused each time.
type AlterTopics struct {
	Topics       []meta.TopicChange
	ValidateOnly bool
	Deadline     time.Time
}

// TopicsAltered answers AlterTopics: one error, or nil, for each topic of the request.
type TopicsAltered struct{ Errs []error }

// AlterReplicas asks for topics to have more or fewer replicas, or to have them on other members; answered by
// ReplicasAltered as soon as that is decided: placement.Partition.Next tells what is still under way. With ValidateOnly nothing
// changes. A name that stands in it twice is refused each time.
type AlterReplicas struct {
	Topics       []meta.ReplicaChange
	ValidateOnly bool
	Deadline     time.Time
}

// ReplicasAltered answers AlterReplicas: one error, or nil, for each topic of the request.
type ReplicasAltered struct{ Errs []error }

// RenewReplica says that a replica has lost its log, and asks for a new one in its place; answered by Done. Only release
// 0.2.0 sends it: later builds report damage with each beat.
type RenewReplica struct {
	Partition record.TopicPartition
	Replica   record.ReplicaID
	Deadline  time.Time
}

// ReplaceMember asks for the replicas of a member, which is dead or is to go, to live on New, or on all others where that is 0;
// answered by Done as soon as that is decided. It is ChangeMember with Replace, as release 0.2.0 sends it.
// Error: fault.InvalidReplicaAssignment.
type ReplaceMember struct {
	Old, New record.MemberID
	Deadline time.Time
}

// ChangeAccess asks for users, rules and quotas to change, in one entry of the log; answered by AccessChanged. With ValidateOnly
// nothing changes. Errors: fault.UnsupportedVersion, fault.InvalidRequest for more than meta.MaxAccessBytes,
// fault.ThrottlingQuotaExceeded, and what kept the entry from being committed.
type ChangeAccess struct {
	Change       meta.AccessChange
	ValidateOnly bool
	Deadline     time.Time
}

// AccessChanged answers ChangeAccess: one error, or nil, for each item in the order of the request's fields.
type AccessChanged struct {
	Errs    []error
	Version uint64 // of a table that has the change
}

// ChangeDefinitions asks for all of these changes or none; answered by DefinitionsChanged. Errors: those of
// meta.Policy.ChangeDefinitions, fault.ThrottlingQuotaExceeded, and what kept the entry from being committed.
type ChangeDefinitions struct {
	Request  uint64 // random, not 0; who has no answer asks again with the same
	Changes  []definition.Change
	Deadline time.Time
}

// DefinitionsChanged answers ChangeDefinitions.
type DefinitionsChanged struct {
	Err     error  // fault.ConditionFailed, or nil
	Version uint64 // of a table that has the changes, or what stood in their way
}

// AllocateProducerID asks for a producer id that nobody else ever gets; answered by ProducerIDAllocated.
type AllocateProducerID struct{ Deadline time.Time }

// ProducerIDAllocated answers AllocateProducerID.
type ProducerIDAllocated struct{ ID record.ProducerID }

// RunAlone is the offer of a member that nobody can join; answered by Done when the table has what follows from it. Such a
// member has no lease, and its table stays one that earlier builds read.
type RunAlone struct {
	Offer    placement.Offer
	Deadline time.Time
}

// OfferTasks says that a member hosts an application, and renews its lease; answered by OfferHeard at once. Whose a task is,
// and under which epoch, says the table alone. Errors: those of meta.CheckOffer and placement.Hosting.Hear.
type OfferTasks struct{ Offer placement.Offer }

// OfferHeard answers OfferTasks. The lease is for the tasks that the member has in this revision of the application, or in a
// later one.
type OfferHeard struct{ Revision uint64 }

// PauseApp has all hosts of an application take no records, or go on; answered by Done. Error: fault.UnknownApp.
type PauseApp struct {
	App      string
	Paused   bool
	Deadline time.Time
}

// HoldApp keeps an application from being run until a time, as long as this controller lives; answered by Done. The zero time
// lets it go. Error: fault.NonEmptyGroup where it runs.
type HoldApp struct {
	App   string
	Until time.Time
}

// MemberDown says that Ports.Down has news. It has no answer.
type MemberDown struct{}

// RemoveTasks takes tasks of an application away, all of them where Tasks is empty; answered by Done.
type RemoveTasks struct {
	App      string
	Tasks    []string
	Deadline time.Time
}

// Done answers requests that have nothing to tell but that they were carried out.
type Done struct{}

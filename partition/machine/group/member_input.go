package group

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// The member epochs with a special meaning in a MemberHeartbeat.
const (
	EpochJoin  int32 = 0
	EpochLeave int32 = -1
	EpochAway  int32 = -2 // a static member stops, and keeps its partitions until its session ends
)

// TopicPartitions is some partitions of one topic. Topic is set only in a Description.
type TopicPartitions struct {
	Topic      string
	ID         record.TopicID
	Partitions []int32
}

// Principal is the user whose ACLs limit what a member's pattern matches. The zero value may describe every topic.
type Principal struct{ Name, Host string }

// MemberHeartbeat joins, stays in or leaves a consumer group (KIP-848) or a share group (KIP-932); the response is
// MemberAssignment. A nil field is unchanged since the member's last heartbeat. A member that joins without an id is given one.
//
// Errors: fault.InvalidRequest, fault.GroupIDNotFound for a group of another kind, fault.UnknownMember, fault.FencedMemberEpoch,
// fault.FencedInstanceID, fault.UnreleasedInstanceID, fault.UnsupportedAssignor, fault.GroupMaxSizeReached.
type MemberHeartbeat struct {
	Req                  ReqID
	Kind                 Kind // KindConsumer or KindShare
	Member               Identity
	Epoch                int32
	ClientID, ClientHost string
	Rack                 *string
	Topics               []string
	NoRoom               error // if not nil, the response to a member whose subscription grows: the node is short of memory

	// The rest is for consumer groups only.
	RebalanceMs int32   // negative: unchanged
	Pattern     *string // has passed CheckPattern; empty: none
	Principal   Principal
	Assignor    *string
	Owned       []TopicPartitions
}

// MemberAssignment is the response to MemberHeartbeat.
type MemberAssignment struct {
	Member     string
	Epoch      int32
	Interval   time.Duration     // until the next heartbeat
	Partitions []TopicPartitions // nil: unchanged
}

// CheckMember validates the member that fetches a consumer group's offsets; the response is empty. A classic group accepts
// everyone. Errors: fault.UnknownMember, fault.StaleMemberEpoch.
type CheckMember struct {
	Req    ReqID
	Member string
	Epoch  int32
}

// AddShareTopics records that a share group without members is about to get queues on topics, so that they are described and
// deleted with it. It creates the group if there is none, and ignores unknown topics. The response is empty. Errors:
// fault.NonEmptyGroup, fault.GroupIDNotFound for a group of another kind.
type AddShareTopics struct {
	Req    ReqID
	Topics []string
}

// DeleteShareTopics deletes the queues that a share group without members has on topics. The response is OffsetsDeleted, with
// fault.UnknownTopicOrPartition for a topic without queues. Errors: fault.NonEmptyGroup, fault.GroupIDNotFound.
type DeleteShareTopics struct {
	Req    ReqID
	Topics []string
}

// QueueChange is the effect that creates or deletes a share group's queues on the partitions [From, To) of a topic. It may be
// repeated: an existing queue is not created again, and deleting a missing one is no error. From is above 0 for partitions that
// were added to a topic which the group already reads. Its result comes back as QueuesChanged with the token.
type QueueChange struct {
	Token    uint64
	Delete   bool
	Topic    string
	ID       record.TopicID
	From, To record.Partition
}

// QueuesChanged is the result of the QueueChange with the same token: nil once the change is durable.
type QueuesChanged struct {
	Token uint64
	Err   error
}

func (MemberHeartbeat) input()   {}
func (CheckMember) input()       {}
func (AddShareTopics) input()    {}
func (DeleteShareTopics) input() {}
func (QueuesChanged) input()     {}

// Numbered implements Request.
func (in MemberHeartbeat) Numbered(r ReqID) Request { in.Req = r; return in }

// Numbered implements Request.
func (in CheckMember) Numbered(r ReqID) Request { in.Req = r; return in }

// Numbered implements Request.
func (in AddShareTopics) Numbered(r ReqID) Request { in.Req = r; return in }

// Numbered implements Request.
func (in DeleteShareTopics) Numbered(r ReqID) Request { in.Req = r; return in }

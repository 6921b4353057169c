package broker

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// Shares is the part of Port for the records and offsets of share groups (KIP-932); Groups has their membership. A group has a queue
// on each partition that it reads. All requests fail with fault.UnsupportedVersion while any node runs a build without share groups.
type Shares interface {
	// ShareFetch acquires records of partitions that this node leads. The returned function ends it early; done still runs, and
	// has no records unless it was already under way.
	ShareFetch(f ShareFetch, done func(ShareFetched)) (cancel func())
	// ShareAcknowledge responds once the outcomes are durable. They apply before those of the same goroutine's later calls.
	ShareAcknowledge(a ShareAcknowledge, done func(ShareAcknowledged))

	// DescribeShareOffsets describes the given partitions in order, or with nil all that the group has a queue on.
	DescribeShareOffsets(who Who, name string, p []group.TopicPartition, deadline time.Time, done func([]ShareOffset, error))
	// AlterShareOffsets restarts partitions of a group without members, and creates the group if it is missing. It uses Topic,
	// Partition and Start. Errors of the group: fault.NonEmptyGroup, fault.GroupIDNotFound for another kind.
	AlterShareOffsets(who Who, name string, to []ShareOffset, deadline time.Time, done func([]error, error))
	// DeleteShareOffsets deletes the queues that a group without members has on topics.
	DeleteShareOffsets(who Who, name string, topics []string, deadline time.Time, done func([]error, error))
}

// ShareState is the part of Inner through which any node reaches a share group's queues and coordinator.
type ShareState interface {
	OpenShare(at At, o OpenShare, done func(queue.Description, error))
	DescribeShare(at At, d DescribeShare, done func(queue.Description, error))
	// ChangeShareTopics has an error for each topic of a deletion.
	ChangeShareTopics(c ChangeShareTopics, done func([]error, error))
}

// OpenShare is stream.OpenShare without the settings, which the leader adds. The group id is bytes, because JSON would change one that
// is not UTF-8.
type OpenShare struct {
	Group []byte
	From  record.Offset
	Reset bool
}

// DescribeShare is the same for stream.DescribeShare.
type DescribeShare struct {
	Group   []byte
	Isolate string `json:",omitempty"` // 0.3.0 ignores it
}

// ChangeShareTopics is group.AddShareTopics or group.DeleteShareTopics.
type ChangeShareTopics struct {
	Group    string
	Topics   []string
	Delete   bool
	Deadline time.Time
}

// ShareMember is the sender of a ShareFetch or ShareAcknowledge.
type ShareMember struct {
	Who           Who
	Group, Member string
}

// holder includes the connection, so that the end of an old connection releases nothing that the member acquired on a new one.
func (m ShareMember) holder() string { return strings.ToValidUTF8(m.Member+" "+m.Who.Remote, "?") }

// ShareFetch requests records, and waits until there is one.
type ShareFetch struct {
	ShareMember
	Partitions   []record.TopicPartition // distinct; the first is preferred
	MaxRecords   int
	MaxBytes     int  // but at least one batch
	WholeBatches bool // MaxRecords is rounded up to the end of a batch
	Wait         time.Duration
	Memory       ResponseMemory // nil: no limit. No record is acquired that it has no room for.
}

// ShareFetched is the response to ShareFetch. With Err, the rest is zero.
type ShareFetched struct {
	Err          error
	Partitions   []SharePartition // in the order of the request
	LockDuration time.Duration
	Release      func() // call it once, when the batches are no longer used
}

// SharePartition is the records acquired from one partition. The batches are as stored, and may have other records too.
type SharePartition struct {
	Err      error
	Batches  [][]byte // read-only
	Acquired []queue.Acquired
}

// ShareAcknowledge reports the outcomes of acquired records.
type ShareAcknowledge struct {
	ShareMember
	Partitions []PartitionAcknowledgements
	Release    bool // also release the member's other records of these partitions
}

// PartitionAcknowledgements is the outcomes for one partition, which apply all or none.
type PartitionAcknowledgements struct {
	record.TopicPartition
	Ranges []queue.Acknowledgement
}

// ShareAcknowledged is the response to ShareAcknowledge. With Err, the rest is zero.
type ShareAcknowledged struct {
	Err          error
	Errs         []error // in the order of the request
	LockDuration time.Duration
}

// ShareOffset is a share group's progress in one partition. Start and Lag are -1 if the group has no queue there.
type ShareOffset struct {
	Topic       string
	TopicID     record.TopicID
	Partition   record.Partition
	Start       record.Offset // all records before it are done
	End         record.Offset // up to which Lag counts
	LeaderEpoch record.Epoch
	Lag         int64 // records that are not done, including InFlight
	InFlight    int64

	GivenUp, Dropped, Removed int64 // as in queue.Description
	Err                       error
}

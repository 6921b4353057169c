package copier

import (
	"regexp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// Standing is how far the copy of one topic is.
type Standing struct {
	Topic      mirror.Topic
	Partitions []PartitionStanding // by number: those of the local topic
	// Obstacles forbid a promotion without force. Lag alone is none.
	Obstacles []Obstacle
}

// PartitionStanding has the offsets of a partition in both clusters.
type PartitionStanding struct {
	End      record.Offset // of the local partition
	LocalErr error         // why End is unknown

	// The offsets in the other cluster, as of Checked. A zero Checked means that they have never been seen.
	SourceStart, SourceStable, SourceEnd record.Offset
	Checked                              time.Time
	// SourceErr says why the partition could not be examined now. The offsets are then the last known ones.
	SourceErr error

	Missed int64 // offsets that were deleted before they were copied
}

// Lag returns the offsets that are not copied, including those of open transactions.
func (p PartitionStanding) Lag() int64 { return int64(max(0, p.SourceEnd-p.End)) }

// CaughtUp reports whether both sides were examined now, and end at the same offset.
func (p PartitionStanding) CaughtUp() bool {
	return p.LocalErr == nil && p.SourceErr == nil && p.End == p.SourceEnd
}

// Lag returns the sum of the partitions' lags, and the oldest time at which one was seen. It returns -1 if one is unknown.
func (s Standing) Lag() (records int64, checked time.Time) {
	for _, p := range s.Partitions {
		if p.Checked.IsZero() || p.LocalErr != nil {
			return -1, time.Time{}
		}
		if records += p.Lag(); checked.IsZero() || p.Checked.Before(checked) {
			checked = p.Checked
		}
	}
	return records, checked
}

// Replaced reports whether the other cluster has another log than the one that was copied.
func (s Standing) Replaced() bool {
	return slices.ContainsFunc(s.Obstacles, func(o Obstacle) bool { return o.Cause.replaces() })
}

// WholeTopic is the Partition of an Obstacle that concerns all of them.
const WholeTopic = -1

// Obstacle is a reason why the copy is not, or may not be, that of the topic in the other cluster.
type Obstacle struct {
	Cause     Cause
	Partition int
	Text      string // names the topic, what is wrong, and the remedy
}

var sentenceEnd = regexp.MustCompile("\\. [A-Z`]|" + staysReadOnly)

// Fact returns Text without its remedy, for a promotion that is forced.
func (o Obstacle) Fact() string { return sentenceEnd.Split(o.Text, 2)[0] }

// Cause is a kind of Obstacle. Those that stop the copy are stored.
type Cause string

// The causes.
const (
	OtherCluster Cause = "other cluster" // the address leads to a cluster with another ID
	Deleted      Cause = "deleted"
	Recreated    Cause = "recreated"
	Diverged     Cause = "diverged" // the other cluster has lost or replaced records that were copied
	Uncopyable   Cause = "uncopyable batch"
	Tombstones   Cause = "tombstones" // some may have been removed before they were copied
	Unproven     Cause = "unproven"   // it may have been recreated, or have diverged
	// FewerPartitions means that the other cluster has partitions that are not here yet.
	FewerPartitions Cause = "fewer partitions"
)

func (c Cause) replaces() bool { return c == Recreated || c == Diverged }

// stopsTopic reports whether one partition's stop must be passed on to the others. Each sees another topic ID for itself.
func (c Cause) stopsTopic(t mirror.Topic) bool {
	return c == Diverged || c == Recreated && t.Origin.Topic.IsZero()
}

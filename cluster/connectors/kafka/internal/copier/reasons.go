package copier

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const staysReadOnly = ", and its copy stays read-only"

func copyAnewOrKeep(t mirror.Topic) string {
	return fmt.Sprintf("Delete the topic here, and the mirror copies it anew; or keep this copy with "+
		"`millstream mirror promote %s %s --force`", t.Origin.Mirror, t.Name)
}

// listedStop returns why the other cluster's metadata stops a topic, or zero.
func listedStop(t mirror.Topic, l site.Listing) mirror.Stop {
	there := l.Topics[t.Name]
	switch {
	case t.Origin.Cluster != "" && l.ClusterID != "" && l.ClusterID != t.Origin.Cluster:
		return mirror.Stop{Cause: string(OtherCluster), Reason: fmt.Sprintf(
			"topic %s is a copy from the cluster %.60q, but bootstrap.servers leads to the cluster %.60q. Correct the address with "+
				"`millstream mirror alter %s bootstrap.servers=HOST:PORT`. If the first cluster is gone: %s",
			t.Name, t.Origin.Cluster, l.ClusterID, t.Origin.Mirror, copyAnewOrKeep(t))}
	case there.Missing():
		return mirror.Stop{Cause: string(Deleted), Reason: fmt.Sprintf(
			"topic %s has been deleted in the other cluster"+staysReadOnly+". Delete it here too, or make it writable "+
				"with `millstream mirror promote %s %s --force`", t.Name, t.Origin.Mirror, t.Name)}
	case there.Replaces(t.Origin.Topic), hasShrunk(t, there):
		return recreatedStop(t)
	}
	return mirror.Stop{}
}

// hasShrunk reports whether a topic without an ID has fewer partitions than its copy, which only a recreation can cause.
func hasShrunk(t mirror.Topic, there site.Topic) bool {
	return t.Origin.Topic.IsZero() && there.Err == nil && len(there.Partitions) < t.Partitions
}

func recreatedStop(t mirror.Topic) mirror.Stop {
	return mirror.Stop{Cause: string(Recreated), Reason: fmt.Sprintf(
		"topic %s has been recreated in the other cluster, so its offsets name other records now. %s", t.Name, copyAnewOrKeep(t))}
}

func divergedStop(t mirror.Topic, n record.Partition, at, end record.Offset) mirror.Stop {
	return mirror.Stop{Cause: string(Diverged), Offset: at, Reason: fmt.Sprintf(
		"topic %s has been truncated or recreated in the other cluster: partition %d has diverged from the copy, which ends at offset %d, "+
			"at offset %d or before. Only the copy may still have those records. %s", t.Name, n, end, at, copyAnewOrKeep(t))}
}

func uncopyableStop(t mirror.Topic, n record.Partition, bad *site.BadBatch) mirror.Stop {
	return mirror.Stop{Cause: string(Uncopyable), Offset: bad.Offset, Reason: fmt.Sprintf(
		"%s/%d cannot be copied further: %v. The copy goes on when that batch is gone from the other cluster, by retention or by deleting "+
			"the records up to it. Or exclude the topic, and copy it with kafka-source, which gives the records new offsets",
		t.Name, n, bad)}
}

// stopAfter decides what an examination without an error means for a partition that has this stop, which may be zero. A log that has once
// been seen to differ may have grown past the copy's end, so only proof ends that stop.
func stopAfter(was mirror.Stop, t mirror.Topic, s *subject) mirror.Stop {
	switch cause, proven := Cause(was.Cause), s.proven(); {
	case (cause == Deleted || cause == Recreated) && !s.identified && !proven:
		return recreatedStop(t)
	case cause == Diverged && !proven:
		return was
	case cause == Diverged && !s.identified && was.Offset < s.newestAt: // the copy's end may be that of the new log
		return was
	case s.diverged:
		return divergedStop(t, s.local.Number, s.divergedAt, s.here.End)
	case cause == Uncopyable && was.Offset >= max(s.there.Start, s.here.End):
		return was
	}
	return mirror.Stop{}
}

func unselectedReason(t mirror.Topic) string {
	return fmt.Sprintf("the settings no longer select topic %s, and its copy stays read-only. Select it again with "+
		"`millstream mirror alter`, delete it here, or make it writable with `millstream mirror promote %s %s --force`",
		t.Name, t.Origin.Mirror, t.Name)
}

func tombstonesWarning(t mirror.Topic, n record.Partition) string {
	return fmt.Sprintf("the copy of %s/%d was behind for longer than delete.retention.ms, so tombstones may be missing, and keys that were "+
		"deleted in the other cluster may stay here. `millstream mirror verify %s %s` compares the keys. %s",
		t.Name, n, t.Origin.Mirror, t.Name, copyAnewOrKeep(t))
}

func unprovenWarning(t mirror.Topic, n record.Partition, end record.Offset) string {
	event := "truncated"
	if t.Origin.Topic.IsZero() {
		event = "recreated or truncated"
	}
	return fmt.Sprintf("the mirror cannot tell whether %s/%d was %s in the other cluster while it was not being copied, because retention "+
		"or compaction has left nothing to compare. If it was, the records before offset %d are those of another log, so the copy does not "+
		"follow the other cluster's log start until its own retention has deleted them. `millstream mirror verify %s %s` compares what is "+
		"left. %s", t.Name, n, event, end, t.Origin.Mirror, t.Name, copyAnewOrKeep(t))
}

func overdueWarning(t mirror.Topic, n record.Partition) string {
	return fmt.Sprintf("the copy of %s/%d is behind for longer than delete.retention.ms, so the other cluster may remove tombstones before "+
		"they are copied. Raise that setting there, and let the mirror catch up", t.Name, n)
}

func missedWarning(p mirror.Partition, c mirror.Checkpoint) string {
	return fmt.Sprintf("the other cluster has deleted %s of %s/%d, all before offset %d, that the copy had not reached, and so has "+
		"missed. Let it keep records longer, or raise %s", site.Count(c.Missed, "offset"), p.Topic, p.Number, c.SkippedTo, site.KeyBytesPerSecond)
}

func heldReason(p mirror.Partition, stable record.Offset, since time.Duration) string {
	return fmt.Sprintf("an open transaction in the other cluster has held %s/%d back at offset %d for %v. The copy goes on when it ends; "+
		"`kafka-transactions.sh find-hanging` finds one that never will", p.Topic, p.Number, stable, since.Truncate(time.Second))
}

func stalledReason(p mirror.Partition, next, stable record.Offset) string {
	return fmt.Sprintf("the other cluster returns no records of %s/%d from offset %d on, although it ends at %d. If compaction has removed "+
		"them, write a record to that partition; otherwise see the broker's log and quotas", p.Topic, p.Number, next, stable)
}

// sourceReason does not name the partition, so that those with one cause share a warning.
func sourceReason(leader int32, err error) string {
	_, responded := errors.AsType[*kerr.Error](err)
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return "the other cluster denies reading the topic. Grant the mirror's user READ and DESCRIBE on it there"
	case errors.Is(err, kerr.SaslAuthenticationFailed): // the broker's text may quote the credentials
		return "the other cluster rejects the mirror's credentials. Correct them there, or with `millstream mirror alter`"
	case errors.Is(err, kerr.LeaderNotAvailable):
		return "the partition has no leader in the other cluster. The copy goes on when one of its brokers is back"
	case errors.Is(err, errUnsettled) || errors.Is(err, site.ErrOmitted) || responded:
		return fmt.Sprintf("the other cluster does not serve the partition: %v. The mirror retries", err)
	case leader == site.NoLeader:
		return fmt.Sprintf("the other cluster is unreachable: %v. The mirror retries; check that cluster, the network and the credentials", err)
	}
	return fmt.Sprintf("broker %d of the other cluster is unreachable: %v. The mirror retries; check that broker and its advertised address",
		leader, err)
}

func localReason(err error) string {
	return fmt.Sprintf("this cluster does not take the records: %v. The mirror retries; see `millstream cluster health`", err)
}

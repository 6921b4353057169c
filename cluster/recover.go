package cluster

import (
	"context"

	"github.com/millstream-io/millstream/cluster/internal/offline"
	"github.com/millstream-io/millstream/proto/record"
)

// Recovery describes how a cluster continues with some of its nodes.
type Recovery struct {
	ClusterID  string            // the new one; empty unless it was carried out
	Members    []record.MemberID // the nodes that continue
	Removed    []record.MemberID
	Partitions []RecoveredPartition // ascending by topic and number

	// What had to be repaired, if the recovery was carried out.
	Aborted []AbortedTransaction
	Rewound []RewoundOffset

	SetAside []string // the folders with what the survivors had, and the recovery has given up
}

// RecoveredPartition is the replica that a partition continues with. End is the offset after its last record. Empty means that no
// surviving node has a replica, and the partition starts empty on Member.
type RecoveredPartition struct {
	Topic          string
	Partition      record.Partition
	Member         record.MemberID
	End            record.Offset
	Empty, Damaged bool
	GivenUp        string // the offsets that are damaged on all survivors, in words; empty for none
}

// AbortedTransaction was open in a partition from an offset on, unknown to its coordinator.
type AbortedTransaction struct {
	Topic     string
	Partition record.Partition
	Producer  record.ProducerID
	From      record.Offset
}

// RewoundOffset is a committed offset that lay past the end of its partition, and was moved back to that end.
type RewoundOffset struct {
	Group, Topic string
	Partition    record.Partition
	From, To     record.Offset
}

// Recover makes a new cluster from the stopped data directories of one that has permanently lost the majority of its metadata
// replicas. Each partition continues with its most advanced replica, so records that only the other nodes had are lost. Without
// execute it only reports what it would do. If it is interrupted, the directories cannot be started until it has run again. It
// blocks on the disk. Errors: fault.InvalidRequest if the directories are not of one cluster, or are its majority; those of
// Inspect.
func Recover(ctx context.Context, dirs []string, execute bool) (Recovery, error) {
	return recoverDirs(ctx, dirs, execute, false)
}

// RecoverOlderCopy is Recover for an older copy or a snapshot of a cluster's directories, before their first start. They may be all of
// its nodes. The end of every partition counts as lost, so connectors notice that offsets are used again.
func RecoverOlderCopy(ctx context.Context, dirs []string, execute bool) (Recovery, error) {
	return recoverDirs(ctx, dirs, execute, true)
}

func recoverDirs(ctx context.Context, dirs []string, execute, older bool) (Recovery, error) {
	r, err := offline.Recover(ctx, dirs, execute, older)
	out := Recovery{ClusterID: r.ClusterID, Members: r.Members, Removed: r.Removed, SetAside: r.SetAside}
	for _, p := range r.Partitions {
		out.Partitions = append(out.Partitions, RecoveredPartition(p))
	}
	for _, a := range r.Aborted {
		out.Aborted = append(out.Aborted, AbortedTransaction(a))
	}
	for _, o := range r.Rewound {
		out.Rewound = append(out.Rewound, RewoundOffset(o))
	}
	return out, err
}

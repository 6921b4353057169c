package cluster

import (
	"context"

	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/internal/offline"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Inspection is a look into the data directory of a member that does not run. It gives no space back, rewrites
// nothing and accepts no loss; but it holds the directory's lock, and it opens the log as a member would, which
// puts the end of a log in order that was not closed. It is safe for concurrent use until Close.
type Inspection struct{ of *offline.Inspection }

// InspectedPartition is a partition that has a replica in the inspected directory. The metadata log is one of
// them.
type InspectedPartition struct {
	Topic     string
	Partition record.Partition
	Replica   record.ReplicaID
}

// Inspect opens the data directory dir. It blocks on the disk and must be closed. Errors: fault.PolicyViolation
// where a member, or another inspection, has it open; fault.InvalidConfig where it is no data directory;
// fault.InvalidRecord if its file of pending losses cannot be read; and those of what keeps a member from opening it.
func Inspect(dir string) (*Inspection, error) {
	i, err := offline.Inspect(dir)
	if err != nil {
		return nil, err
	}
	return &Inspection{i}, nil
}

// Close gives the directory free. It is idempotent and returns when no goroutine is left.
func (i *Inspection) Close() error { return i.of.Close() }

// MetadataErr says why the metadata log cannot tell the partitions' names; nil where it can.
func (i *Inspection) MetadataErr() error { return i.of.MetadataErr() }

// Partitions are those that live in the directory, the metadata log among them, by name.
func (i *Inspection) Partitions() []InspectedPartition {
	var all []InspectedPartition
	for _, p := range i.of.Partitions() {
		all = append(all, InspectedPartition(p))
	}
	return all
}

// Free is how many bytes may be written before writes are refused.
func (i *Inspection) Free() int64 { return i.of.Free() }

// Lost names the classes that lost durable writes.
func (i *Inspection) Lost() []LostClass { return i.of.Lost() }

// Verify reads everything that is alive and calls report for each damaged range. Ranges of partitions that
// have been deleted are not reported. It blocks on the disk until it is done or ctx ends. Errors: those of ctx,
// fault.StorageError.
func (i *Inspection) Verify(ctx context.Context, report func(DamagedRange)) error {
	return i.of.Verify(ctx, report)
}

// Entries calls visit for each entry of a partition's log, from the one that holds offset from on (from below
// the log start: from the very first), until visit returns false. A damaged entry has its index and an error,
// and nothing else. The entries' frames are the caller's. It blocks on the disk.
func (i *Inspection) Entries(p InspectedPartition, from record.Offset, visit func(state.Entry, error) bool) error {
	return i.of.Entries(offline.InspectedPartition(p), from, visit)
}

// Starts says why the member will be able to read a partition only, and not to write to it, for damage to what
// it needs at start; nil where it will. It blocks on the disk.
func (i *Inspection) Starts(topic string, p record.Partition) error { return i.of.Starts(topic, p) }

// Identify says whose a data directory is. It takes no lock, so it may be asked while a member runs. Errors:
// fault.InvalidConfig where it is no data directory; a member file that is damaged or of another version.
func Identify(dir string) (clusterID string, member record.MemberID, err error) {
	if err := datadir.Check(dir); err != nil {
		return "", 0, err
	}
	id, err := datadir.Identity(dir)
	return id.Cluster, id.Member, err
}

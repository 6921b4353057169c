package assignor

import (
	"encoding/binary"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Standing is a host's membership state in its group. It is immutable.
type Standing struct {
	Self       record.MemberID
	Table      *placement.App // never nil; has no hosts while this host is not in the group
	Addresses  map[record.MemberID]string
	ID         string // the member id
	Generation int32
	Syncing    bool // the generation has no assignments yet, and accepts no commits
}

// MayCommit returns why a task attempt must not commit its offset in a partition, or nil. Errors: fault.IllegalGeneration if this
// host does not own the task at that epoch; fault.CoordinatorLoadInProgress, which is transient.
func (s *Standing) MayCommit(topic string, p record.Partition, epoch uint64) error {
	sub := slices.IndexFunc(s.Table.Subs, func(s placement.Sub) bool { return slices.Contains(s.Inputs, topic) })
	switch t := s.Table.Tasks[placement.TaskName(sub, p)]; {
	case t.Member != s.Self || t.Epoch != epoch:
		return fault.New(fault.IllegalGeneration, "%s/%d is no longer read by this copy of %q at epoch %d", topic, p, s.Table.Name, epoch)
	case s.Syncing:
		return fault.New(fault.CoordinatorLoadInProgress, "group %q is rebalancing", s.Table.Name)
	}
	return nil
}

// Partitions lists the input partitions of a host's tasks, by topic and ascending.
func Partitions(a *placement.App, host record.MemberID) map[string][]record.Partition {
	read := map[string][]record.Partition{}
	for n, sub := range a.Subs {
		for p := range record.Partition(sub.Tasks) {
			if a.Tasks[placement.TaskName(n, p)].Member != host {
				continue
			}
			for _, topic := range sub.Inputs {
				read[topic] = append(read[topic], p)
			}
		}
	}
	return read
}

// withProducers returns a table in which each task attempt on a host has a producer id. That id is only a unique placeholder.
func withProducers(a *placement.App, self record.MemberID) *placement.App {
	is := *a
	is.Tasks = maps.Clone(a.Tasks)
	for name, t := range a.Tasks {
		if t.Member == self {
			h := fnv.New64a()
			_, _ = h.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(name), t.Epoch), a.Hosts[self].Run))
			t.Producer = placement.TaskProducer{ID: max(1, record.ProducerID(h.Sum64()>>1))}
			is.Tasks[name] = t
		}
	}
	return &is
}

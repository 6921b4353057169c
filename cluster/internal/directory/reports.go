package directory

import (
	"cmp"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
)

// Damaged lists the replicas that are damaged or have failed, and the failed ones separately; both ascending.
func (d *Directory) Damaged() (damaged, failed []record.ReplicaID) {
	if !d.anyDamaged.Load() {
		return nil, nil
	}
	for id, is := range d.here.Load().byID {
		v, err := is.view.Load(), is.failed.Load()
		ended := err != nil && !errors.Is(*err, partition.ErrRemoved)
		if ended {
			failed = append(failed, id)
		}
		if ended || v != nil && v.Damaged {
			damaged = append(damaged, id)
		}
	}
	slices.Sort(damaged)
	slices.Sort(failed)
	return damaged, failed
}

// LogState is the end of the longest log that the node has of a partition; nil without one.
func (d *Directory) LogState(tp record.TopicPartition) (best *controller.LogState) {
	for id, is := range d.here.Load().byID {
		v := is.view.Load()
		if is.tp != tp || v == nil || len(v.Voters) == 0 || best != nil && best.End >= v.LogEnd {
			continue
		}
		best = &controller.LogState{
			Replica: id, Term: uint64(v.Epoch), LastTerm: uint64(v.Epochs[len(v.Epochs)-1].Epoch), End: v.LogEnd, Damaged: v.Damaged,
		}
	}
	return best
}

// Copies reports the progress of the replica moves that this node leads.
func (d *Directory) Copies() (all []controller.Copy) {
	if !d.anyCopying.Swap(false) {
		return nil
	}
	for _, p := range d.here.Load().byID {
		if v := p.view.Load(); v != nil && v.Copied.Total > 0 && p.topic != nil {
			all = append(all, controller.Copy{Partition: p.tp, Done: v.Copied.Done, Total: v.Copied.Total})
			d.anyCopying.Store(true)
		}
	}
	return all
}

// ReadOnly lists the partitions that take no writes. What it returns is ascending, and never nil.
func (d *Directory) ReadOnly() []broker.ReadOnlyPartition {
	all := []broker.ReadOnlyPartition{}
	if !d.anyReadOnly.Load() {
		return all
	}
	for _, p := range d.here.Load().byID {
		if err := p.failed.Load(); err != nil && p.readOnly.Load() {
			all = append(all, broker.ReadOnlyPartition{Topic: p.TopicName(), Partition: p.tp.Partition, Err: (*err).Error()})
		}
	}
	slices.SortFunc(all, func(a, b broker.ReadOnlyPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

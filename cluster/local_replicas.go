package cluster

import (
	"iter"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// localReplicas is the current set of replicas on this node. It is empty before the metadata replica has started.
func (d *directory) localReplicas() broker.LocalReplicas {
	if here := d.here.Load(); here != nil {
		return here
	}
	return newResidents()
}

// Stream implements broker.Directory.
func (d *directory) Stream(tp record.TopicPartition) (actors.Ref, error) { return d.streams.Stream(tp) }

// ByID implements broker.LocalReplicas.
func (r *residents) ByID(id record.ReplicaID) broker.LocalReplica { return r.byID[id].orNil() }

// Serving implements broker.LocalReplicas.
func (r *residents) Serving(tp record.TopicPartition) broker.LocalReplica { return r.at[tp].orNil() }

// All implements broker.LocalReplicas.
func (r *residents) All() iter.Seq[broker.LocalReplica] {
	return func(yield func(broker.LocalReplica) bool) {
		for _, p := range r.byID {
			if !yield(p) {
				return
			}
		}
	}
}

// orNil keeps a nil pointer from becoming a non-nil interface.
func (p *placed) orNil() broker.LocalReplica {
	if p == nil {
		return nil
	}
	return p
}

// ID implements broker.LocalReplica.
func (p *placed) ID() record.ReplicaID { return p.id }

// Partition implements broker.LocalReplica.
func (p *placed) Partition() record.TopicPartition { return p.tp }

// Topic implements broker.LocalReplica.
func (p *placed) Topic() *placement.Topic { return p.topic }

// TopicName implements broker.LocalReplica.
func (p *placed) TopicName() string { return p.topicName() }

// Name implements broker.LocalReplica.
func (p *placed) Name() string { return p.name() }

// View implements broker.LocalReplica.
func (p *placed) View() *segment.View { return p.view.Load() }

// Ref implements broker.LocalReplica.
func (p *placed) Ref() *actors.Ref { return p.ref.Load() }

// Term implements broker.LocalReplica.
func (p *placed) Term() (uint64, error) {
	if cause := p.failed.Load(); cause != nil {
		return 0, fault.New(fault.LeaderNotAvailable, "partition %s has stopped: %w", p.name(), *cause).
			WithHint("millstream doctor says what is damaged")
	}
	switch v := p.view.Load(); {
	case v == nil || v.Leader && !v.Ready || p.ref.Load() == nil:
		return 0, fault.New(fault.LeaderNotAvailable, "partition %s is loading its log", p.name()).WithHint("retry in a moment")
	case !v.Leader:
		return 0, fault.New(fault.NotLeader, "this node does not lead partition %s", p.name()).WithHint("ask its leader")
	default:
		return uint64(v.Epoch), nil
	}
}

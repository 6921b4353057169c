package directory

import (
	"iter"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// Residents are the replicas that live here. Immutable once published.
type Residents struct {
	at   map[record.TopicPartition]*Replica
	byID map[record.ReplicaID]*Replica
}

func newResidents() *Residents {
	return &Residents{at: map[record.TopicPartition]*Replica{}, byID: map[record.ReplicaID]*Replica{}}
}

func (r *Residents) add(p *Replica) { r.at[p.tp], r.byID[p.id] = p, p }

// Serves reports whether clients are led to a replica. They are not to a damaged one whose successor lives beside it.
func (r *Residents) Serves(p *Replica) bool { return r.at[p.tp] == p }

// Get returns nil for a replica that is not on this node.
func (r *Residents) Get(id record.ReplicaID) *Replica { return r.byID[id] }

// At returns the replica that serves a partition's clients, or nil.
func (r *Residents) At(tp record.TopicPartition) *Replica { return r.at[tp] }

// Replicas yields all replicas, the metadata replica among them, in no order.
func (r *Residents) Replicas() iter.Seq[*Replica] { return maps.Values(r.byID) }

// Served is Replicas without the damaged ones whose successors live beside them.
func (r *Residents) Served() iter.Seq[*Replica] { return maps.Values(r.at) }

// IDs lists all replicas, ascending.
func (r *Residents) IDs() []record.ReplicaID { return slices.Sorted(maps.Keys(r.byID)) }

// ByID implements broker.LocalReplicas.
func (r *Residents) ByID(id record.ReplicaID) broker.LocalReplica { return r.byID[id].orNil() }

// Serving implements broker.LocalReplicas.
func (r *Residents) Serving(tp record.TopicPartition) broker.LocalReplica { return r.at[tp].orNil() }

// All implements broker.LocalReplicas.
func (r *Residents) All() iter.Seq[broker.LocalReplica] {
	return func(yield func(broker.LocalReplica) bool) {
		for _, p := range r.byID {
			if !yield(p) {
				return
			}
		}
	}
}

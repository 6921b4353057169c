package host

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// Router finds the task that a request is for, without the application's topology.
type Router struct {
	Subs       []placement.Sub
	Partitions func(topic string) int
}

// RouterFor returns the Router of sub-topologies whose topics are in a node's metadata table.
func RouterFor(t *placement.Table, subs []placement.Sub) Router {
	return Router{subs, func(name string) int {
		if topic, ok := t.Topic(name); ok {
			return len(topic.Partitions)
		}
		return 0
	}}
}

// OfInput names the task that reads a partition, or is empty if none does.
func (r Router) OfInput(topic string, p record.Partition) string {
	sub := slices.IndexFunc(r.Subs, func(s placement.Sub) bool { return slices.Contains(s.Inputs, topic) })
	if sub < 0 {
		return ""
	}
	return placement.TaskName(sub, p)
}

// OfGet names the task that has a row. It is empty for a global table, and for an unknown store.
func (r Router) OfGet(g query.Get) string { return r.ofStore(g.Store, g.Partition, g.Owner) }

// OfScan is OfGet for the first rows of a page.
func (r Router) OfScan(s query.Scan) string {
	if s.Partition == query.AnyPartition && s.Of == nil {
		s.Partition = max(s.From.Partition, 0)
	}
	return r.ofStore(s.Store, s.Partition, s.Of)
}

func (r Router) ofStore(store string, p record.Partition, key []byte) string {
	for n, sub := range r.Subs {
		i := slices.IndexFunc(sub.Stores, func(s placement.Store) bool { return s.Name == store })
		if i < 0 {
			continue
		}
		if p == query.AnyPartition {
			spread := 0
			for _, name := range sub.Stores[i].Feeds {
				spread = max(spread, r.Partitions(name))
			}
			p = record.PartitionFor(key, cmp.Or(spread, sub.Tasks, 1))
		}
		return placement.TaskName(n, p)
	}
	return ""
}

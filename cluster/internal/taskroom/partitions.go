package taskroom

import (
	"maps"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// ForPartitions returns the check for the new or grown topics of one request. planned has the partition counts that the table lacks
// so far, and the check adds those that it accepts. It accepts every topic that adds no tasks. Error: fault.PolicyViolation, which
// names no application, since the client may have no right to see it.
func (r Room) ForPartitions(planned map[string]int) func(topic string, partitions int) error {
	defined, readers := r.Apps(), map[string]map[string]*plan.Graph{}
	for _, g := range defined {
		for _, sub := range g.Subs {
			for _, topic := range sub.SourceTopics() {
				if readers[topic] == nil {
					readers[topic] = map[string]*plan.Graph{}
				}
				readers[topic][g.App] = g
			}
		}
	}
	return func(topic string, partitions int) error {
		if readers[topic] == nil {
			return nil
		}
		table := r.Table()
		before := estimator{table: table, topics: planned, nodes: activeNodes(table), defaultPartitions: r.DefaultPartitions}
		after := before
		after.topics = maps.Clone(planned)
		after.topics[topic] = max(partitions, planned[topic])
		if added := after.total(readers[topic]) - before.total(readers[topic]); added > 0 {
			if needed := after.total(r.withRunning(defined)); needed > r.Bytes {
				return fault.New(fault.PolicyViolation, "with %d partitions of topic %s, the views, queries and applications that read it "+
					"get more tasks; all tasks would need %d MiB per node, and the memory limit allows %d MiB for applications",
					partitions, topic, (needed+mib-1)/mib, r.Bytes/mib).
					WithHint("ask for fewer partitions, remove views, queries or applications, add nodes, or give every node more memory")
			}
		}
		planned[topic] = after.topics[topic]
		return nil
	}
}

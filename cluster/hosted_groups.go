package cluster

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// hostedGroups implements broker.HostedGroups for applications, which include SQL queries, and for sink connectors.
type hostedGroups struct{ m *Member }

// Nodes implements broker.HostedGroups.
func (h hostedGroups) Nodes(name string) (nodes []record.MemberID) {
	t := h.m.table.Load()
	_, connector := placement.ConnectorOf(name)
	switch {
	case connector:
	case len(t.App(name).Hosts) > 0:
		nodes = slices.Collect(maps.Keys(t.App(name).Hosts))
	case h.m.apps.Runs(name):
		nodes = append(nodes, h.m.id.member)
	default:
		nodes = worker.SinkNodes(h.connect(), name)
	}
	if len(nodes) == 0 || meta.KnowWorkers(t) != nil { // an earlier build would refuse to run an application whose group has members
		return nil
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// connect is nil without connectors, and while the node starts.
func (h hostedGroups) connect() *worker.Worker {
	if !h.m.ready.Load() {
		return nil
	}
	return h.m.connect
}

// Partitions implements broker.HostedGroups.
func (h hostedGroups) Partitions(name string) map[record.MemberID][]group.TopicPartition {
	t, read := h.m.table.Load(), map[record.MemberID][]group.TopicPartition{}
	add := func(node record.MemberID, topic string, p record.Partition) {
		read[node] = append(read[node], group.TopicPartition{Topic: topic, Partition: p})
	}
	a := t.App(name)
	subs := a.Subs
	if g, err := h.m.apps.Graph(name); err == nil && len(subs) == 0 { // the table of a single node has none
		for _, sub := range g.Subs {
			subs = append(subs, placement.Sub{Inputs: sub.SourceTopics()})
		}
	}
	for n, sub := range subs {
		for _, input := range sub.Inputs {
			if topic, ok := t.Topic(input); ok {
				for p := range record.Partition(len(topic.Partitions)) {
					add(a.Tasks[placement.TaskName(n, p)].Member, input, p)
				}
			}
		}
	}
	worker.SinkPartitions(h.connect(), name, add)
	return read
}

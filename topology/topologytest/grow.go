package topologytest

import (
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

// Grow kills all tasks, gives a topic more partitions, and starts the tasks of next on the same topics and rows. The test fails if the
// application's own topics do not fit next.
//
// Unstable: it is for the tests of SQL.
func (d *Driver) Grow(topic string, partitions int, next *topology.Topology) {
	d.t.Helper()
	d.kill()
	for len(d.log.topic(topic)) < partitions {
		d.log.topics[topic] = append(d.log.topics[topic], &partitionLog{})
	}
	d.log.options.byTopic[topic] = partitions
	own, err := plan.Partitions(next.Graph(), d.log.partitions)
	if err != nil {
		d.t.Fatalf("topologytest: %v", err)
	}
	for name, has := range d.log.own {
		if own[name] != has {
			d.t.Fatalf("topologytest: topic %s has %d partitions and needs %d", name, has, own[name])
		}
	}
	d.topo, d.log.own, d.read = next, own, nil
	for _, sub := range next.Graph().Subs {
		d.read = append(d.read, sub.SourceTopics()...)
	}
	d.start()
}

package broker_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// moveAway stores a table in which all partitions of a topic are on the given nodes, and takes their replicas out of the directory.
// Node 5 is up; all others, also this one, are away.
func (m *member) moveAway(name string, nodes []record.MemberID) {
	table := *m.table.Load()
	topic := *table.Topics[name]
	table.Members, table.Topics, table.ByID = maps.Clone(table.Members), maps.Clone(table.Topics), maps.Clone(table.ByID)
	table.Topics[name], table.ByID[topic.ID] = &topic, &topic
	var replicas []placement.Replica
	for _, id := range nodes {
		table.Members[id] = &placement.Member{ID: id, Away: id != 5}
		replicas = append(replicas, placement.Replica{ID: record.ReplicaID(2000 + id), Member: id})
	}
	topic.Partitions = make([]placement.Partition, len(topic.Partitions))
	m.mu.Lock()
	defer m.mu.Unlock()
	for p := range topic.Partitions {
		topic.Partitions[p].Replicas = replicas
		delete(m.replicas, record.TopicPartition{Topic: topic.ID, Partition: record.Partition(p)})
	}
	m.table.Store(&table)
}

// Goal: a client learns which nodes to start when all replicas are down, and only then. Method: produce and commit to partitions that
// the table places on nodes that are away.
func TestErrorNamesTheNodesThatAreDown(t *testing.T) {
	m := start(t, 1, nil)
	// The first commit creates the offsets topic, and may fail because its replicas are still starting.
	if err := m.commit("g", 1, "t", 0, 0); m.table.Load().Topics[config.OffsetsTopic] == nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		nodes []record.MemberID
		want  string
	}{
		{[]record.MemberID{2}, "is unavailable: its only replica is on node 2, which is down; start node 2"},
		{[]record.MemberID{2, 3, 4}, "is unavailable: its replicas are on nodes [2 3 4], which are all down"},
		{[]record.MemberID{2, 3, 5}, "is not running on this node; retry"},
		{[]record.MemberID{1}, "is not running on this node; retry"},
	} {
		m.moveAway("t", c.nodes)
		m.moveAway(config.OffsetsTopic, c.nodes)
		err := (<-m.send(broker.Produce{Topic: "t", Acks: -1, Frame: frame(1)})).Err
		if fault.CodeOf(err) != fault.LeaderNotAvailable || !strings.Contains(err.Error(), "partition t/0 "+c.want) {
			t.Errorf("produce to nodes %v: %v", c.nodes, err)
		}
		err = m.commit("g", 1, "t", 0, 0)
		if fault.CodeOf(err) != fault.CoordinatorNotAvailable || !strings.Contains(err.Error(), `the coordinator of group "g" `+c.want) {
			t.Errorf("commit to nodes %v: %v", c.nodes, err)
		}
	}
}

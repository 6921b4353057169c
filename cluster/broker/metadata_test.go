package broker_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: topics are told by name, one by name or id, and the cluster by its nodes. Method: a node with two topics.
func TestMetadata(t *testing.T) {
	m := start(t, 2, nil)
	m.create("a", 1)
	who := broker.Who{ClientID: "reader"}
	all := m.broker.Topics(who)
	if len(all) != 2 || all[0].Name != "a" || all[1].Name != "t" || len(all[1].Partitions) != 2 {
		t.Fatalf("topics %+v", all)
	}
	for _, ref := range []broker.TopicRef{{Name: "t"}, {ID: all[1].ID}} {
		if got, err := m.broker.Topic(who, ref); err != nil || got.Name != "t" || got.ID != all[1].ID {
			t.Errorf("%+v: %+v, %v", ref, got, err)
		}
	}
	_, err := m.broker.Topic(who, broker.TopicRef{Name: "nope"})
	wantCode(t, "name", err, fault.UnknownTopicOrPartition)
	_, err = m.broker.Topic(who, broker.TopicRef{ID: record.TopicID{9}})
	wantCode(t, "id", err, fault.UnknownTopicID)
	if c := m.broker.Cluster(who); c.Self != 1 || c.Controller != 1 || len(c.Members) != 1 || c.Members[0].ID != 1 {
		t.Errorf("cluster %+v", c)
	}
}

// Goal: what can be rejected without its records is rejected so, and nothing else; asking costs no memory, since it is done for
// each partition of a Produce. Method: a table of sizes and places, and a count of allocations.
func TestCheckProduce(t *testing.T) {
	m := start(t, 1, nil)
	topic := broker.TopicRef{Name: "t"}
	for name, tt := range map[string]struct {
		ref  broker.TopicRef
		p    record.Partition
		size int
		want fault.Code
	}{
		"fits":      {topic, 0, record.HeaderSize, fault.None},
		"null":      {topic, 0, -1, fault.InvalidRecord},
		"short":     {topic, 0, record.HeaderSize - 1, fault.InvalidRecord},
		"large":     {topic, 0, 1 << 30, fault.RecordTooLarge},
		"partition": {topic, 1, 100, fault.UnknownTopicOrPartition},
		"negative":  {topic, -1, 100, fault.UnknownTopicOrPartition},
		"topic":     {broker.TopicRef{Name: "u"}, 0, 100, fault.UnknownTopicOrPartition},
		"topic id":  {broker.TopicRef{ID: record.TopicID{9}}, 0, 100, fault.UnknownTopicID},
	} {
		wantCode(t, name, m.broker.CheckProduce(broker.Who{}, tt.ref, tt.p, tt.size), tt.want)
	}
	var port broker.Port = m.broker
	if n := testing.AllocsPerRun(100, func() {
		_ = port.CheckProduce(broker.Who{}, topic, 0, 100)
		_, _ = port.Topic(broker.Who{}, topic)
		_ = port.Leader(broker.Who{}, topic, 0)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

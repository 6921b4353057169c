package meta

import (
	"bytes"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: a snapshot keeps a topic's earlier partition counts, in fixed bytes, unless a node has an earlier build. Method: grow twice, alone
// and beside such a node.
func TestGrowthIsRecorded(t *testing.T) {
	one := [][]record.MemberID{{1}}
	for node, want := range map[record.MemberID][]int32{1: {1, 2}, 2: nil} {
		m, _ := replay([]state.Entry{
			entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", "")), entry(3, registerMember(node, "", "")),
			entry(4, createTopic("t", false, nil, one)),
		})
		for n := range 2 {
			must(m.Apply(entry(uint64(5+n), createPartitions(m.Table().Topics["t"].ID, 1+n, one))) == nil, "the growth was refused")
		}
		restored := New()
		must(restored.Restore(m.Snapshot()) == nil, "the snapshot was refused")
		got := restored.Table().Topics["t"].GrownFrom
		if !slices.Equal(got, want) || bytes.Contains(m.Snapshot(), []byte{9<<3 | 2, 2, 1, 2}) != (want != nil) {
			t.Errorf("node %d: %v in %x", node, got, m.Snapshot())
		}
	}
}

// Goal: the command that restores a topic keeps its earlier partition counts, in fixed bytes. Method: plan, encode and apply it.
func TestRestoredTopicKeepsGrowth(t *testing.T) {
	m, _ := replay([]state.Entry{entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", ""))})
	planned, err := Policy{}.CreateTopic(m.Table(), NewTopic{
		Name: "t", Wanted: placement.Wanted{Partitions: 3, Replicas: 1}, Restoring: true, GrownFrom: []int32{1, 2},
	})
	must(err == nil, "plan: %v", err)
	e := entry(3, planned.Command)
	must(m.Apply(e) == nil, "the topic was refused")
	if got := m.Table().Topics["t"].GrownFrom; !slices.Equal(got, []int32{1, 2}) || !bytes.Contains(e.Payload(), []byte{8<<3 | 2, 2, 1, 2}) {
		t.Errorf("%v from %x", got, e.Payload())
	}
}

package meta

import (
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

func topicWithEnds(t *testing.T) (m *Machine, apply func(MorePartitions) state.Entry) {
	m, _ = replay([]state.Entry{
		entry(1, initCluster("c", 1)), entry(2, registerMember(1, "", "")), entry(3, createTopic("t", false, nil, [][]record.MemberID{{1}})),
	})
	return m, func(r MorePartitions) state.Entry {
		t.Helper()
		r.Topic, r.EndsOf = "t", m.Table().Topics["t"].ID
		c, err := Policy{}.CreatePartitions(m.Table(), r)
		must(err == nil, "plan: %v", err)
		e := entry(m.Table().Version+1, c)
		must(m.Apply(e) == nil, "the command was refused")
		return e
	}
}

func endsAt(before, after record.Offset) placement.Ends {
	return placement.Ends{Before: []record.Offset{before}, After: []record.Offset{after}}
}

// Goal: ends keep their stored bytes in commands and snapshots. Method: those of a growth, and later ones that lack a partition.
func TestStoredEnds(t *testing.T) {
	m, apply := topicWithEnds(t)
	grow, only := apply(MorePartitions{Count: 2, Ends: endsAt(10, 12)}), apply(MorePartitions{OnlyEnds: true, Ends: endsAt(20, 20)})
	sample, err := os.ReadFile("../../../tests/stored/testdata/topic-ends-1.txt")
	must(err == nil, "read the sample: %v", err)
	for i, stored := range [][]byte{grow.Payload(), only.Payload(), m.Snapshot()} {
		if got := hex.EncodeToString(stored); !strings.Contains(got, strings.Fields(string(sample))[i]) {
			t.Errorf("line %d is not in %s", i+1, got)
		}
	}
	restored := New()
	must(restored.Restore(m.Snapshot()) == nil, "the snapshot was refused")
	topic := restored.Table().Topics["t"]
	if got := fmt.Sprint(topic.GrownFrom, topic.Ends); got != "[1] [{[10] [12]} {[20 0] [20 9223372036854775807]}]" {
		t.Error(got)
	}
}

// Goal: no ends are stored for an earlier topic of the name, or while an upgrade lasts. Method: plan a growth in each case.
func TestEndsAreLeftOut(t *testing.T) {
	m, _ := topicWithEnds(t)
	held := *m.Table()
	held.HeldAt = BeforeHolds
	for table, id := range map[*placement.Table]record.TopicID{m.Table(): {9}, &held: held.Topics["t"].ID} {
		c, err := Policy{}.CreatePartitions(table, MorePartitions{Topic: "t", Count: 2, Ends: endsAt(1, 1), EndsOf: id})
		if err != nil || c.stored.GetCreatePartitions().Ends != nil || c.stored.Version > BeforeHolds {
			t.Errorf("%v, %v", c.stored, err)
		}
	}
}

// Goal: offsets that a loss frees no longer count as written before the ends. Method: a hole, a lost end, and ends that come after it.
func TestLossLowersEnds(t *testing.T) {
	m, apply := topicWithEnds(t)
	lose := func(from, to record.Offset) {
		must(m.RecordLosses([]Loss{{Topic: m.Table().Topics["t"].ID, Ranges: []LostRange{{from, to}}}}) == nil, "the loss was refused")
	}
	apply(MorePartitions{OnlyEnds: true, Ends: endsAt(10, 10)})
	lose(1, 3)
	lose(7, OpenEnd)
	apply(MorePartitions{OnlyEnds: true, Ends: endsAt(9, 9)})
	lose(20, OpenEnd)
	if got := fmt.Sprint(m.Table().Topics["t"].Ends); got != "[{[7] [10]} {[9] [9]}]" {
		t.Error(got)
	}
}

// Goal: a topic keeps a bounded number of ends, among them those of its growth. Method: many later ones.
func TestEndsAreBounded(t *testing.T) {
	m, apply := topicWithEnds(t)
	apply(MorePartitions{Count: 2, Ends: endsAt(1, 1)})
	for end := range record.Offset(100) {
		apply(MorePartitions{OnlyEnds: true, Ends: endsAt(end, end)})
	}
	if ends := m.Table().Topics["t"].Ends; len(ends) != 32 || len(ends[0].Before) != 1 || ends[31].Before[0] != 99 {
		t.Error(ends)
	}
}

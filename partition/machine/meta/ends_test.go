package meta

import (
	"encoding/hex"
	"fmt"
	"os"
	"slices"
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

// Goal: a topic keeps a bounded number of ends, among them the oldest, the newest, those of a growth, and those after which many rows were
// written again. Method: many later ones, one record apart.
func TestEndsAreBounded(t *testing.T) {
	m, apply := topicWithEnds(t)
	apply(MorePartitions{OnlyEnds: true, Ends: endsAt(1, 1)})
	apply(MorePartitions{Count: 2, Ends: endsAt(2, 2)})
	apply(MorePartitions{OnlyEnds: true, Ends: endsAt(3, 3)})
	apply(MorePartitions{OnlyEnds: true, Ends: endsAt(4, 4)})
	for end := record.Offset(1000); end < 1100; end++ {
		apply(MorePartitions{OnlyEnds: true, Ends: endsAt(end, end)})
	}
	var kept []record.Offset
	for _, e := range m.Table().Topics["t"].Ends {
		kept = append(kept, e.Before[0])
	}
	if len(kept) != 32 || kept[0] != 1 || kept[1] != 2 || !slices.Contains(kept, 4) || kept[31] != 1099 {
		t.Error(kept)
	}
}

// Goal: a topic with many partitions keeps fewer ends. Method: count them after 40 moments.
func TestEndsOfManyPartitions(t *testing.T) {
	for partitions, want := range map[int]int{512: 32, 2048: 8, 10_000: 4} {
		var all []placement.Ends
		for range 40 {
			all = placement.WithEnds(all, placement.Ends{}.Padded(partitions))
		}
		if len(all) != want {
			t.Errorf("%d partitions: %d ends, want %d", partitions, len(all), want)
		}
	}
}

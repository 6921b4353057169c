package placement

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

type replicaIDs = []record.ReplicaID

// metadata is a cluster whose nodes have the replicas 11, 12, … of the metadata log.
func metadata(members int) *Table {
	t := cluster(members)
	for id, m := range t.Members {
		m.Metadata = record.ReplicaID(10 + id)
	}
	return t
}

// Goal: as many nodes vote about the metadata as keep it alive best, never two, and a voter is replaced only when its node is
// lost and another one is there. Method: a table of clusters.
func TestMetadataReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		table            *Table
		voting           replicaIDs
		lost             record.MemberID
		voters, learners replicaIDs
	}{
		"one":                     {metadata(1), replicaIDs{11}, 0, replicaIDs{11}, nil},
		"two":                     {metadata(2), replicaIDs{11}, 0, replicaIDs{11}, replicaIDs{12}},
		"the third comes":         {metadata(3), replicaIDs{11}, 0, replicaIDs{11, 12, 13}, nil},
		"the third has not begun": {away(metadata(3), 3), replicaIDs{11}, 0, replicaIDs{11}, replicaIDs{12, 13}},
		"four":                    {metadata(4), replicaIDs{11, 12, 13}, 0, replicaIDs{11, 12, 13}, replicaIDs{14}},
		"five":                    {metadata(5), replicaIDs{11, 12, 13}, 0, replicaIDs{11, 12, 13, 14, 15}, nil},
		"seven":                   {metadata(7), replicaIDs{11}, 0, replicaIDs{11, 12, 13, 14, 15}, replicaIDs{16, 17}},
		"a voter is away":         {away(metadata(4), 2), replicaIDs{11, 12, 13}, 0, replicaIDs{11, 12, 13}, replicaIDs{14}},
		"a voter is lost":         {away(metadata(4), 2), replicaIDs{11, 12, 13}, 2, replicaIDs{11, 13, 14}, replicaIDs{12}},
		"nobody in its place":     {away(metadata(3), 2), replicaIDs{11, 12, 13}, 2, replicaIDs{11, 12, 13}, nil},
		"nobody there either":     {away(metadata(4), 2, 4), replicaIDs{11, 12, 13}, 2, replicaIDs{11, 12, 13}, replicaIDs{14}},
		"it came back":            {metadata(4), replicaIDs{11, 13, 14}, 0, replicaIDs{11, 13, 14}, replicaIDs{12}},
		"racks":                   {in(metadata(4), "a", "a", "b", "c"), replicaIDs{11}, 0, replicaIDs{11, 13, 14}, replicaIDs{12}},
	} {
		voters, learners := MetadataReplicas(c.table, c.voting, func(m record.MemberID) bool { return m == c.lost })
		if !reflect.DeepEqual(voters, c.voters) || !reflect.DeepEqual(learners, c.learners) {
			t.Errorf("%s: %v vote, %v learn", name, voters, learners)
		}
	}
}

// Goal: whatever nodes do, there are 1, 3 or 5 voters, never fewer than before, and at rest nothing changes. Method: nodes that
// go, come and are lost by chance.
func TestMetadataReplicasOfAnyCluster(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		table, voting := metadata(1+rng.IntN(8)), replicaIDs{11}
		for range 20 {
			for _, m := range table.Members {
				m.Away = false
			}
			for range rng.IntN(len(table.Members)) {
				away(table, record.MemberID(1+rng.IntN(len(table.Members))))
			}
			lost := func(m record.MemberID) bool { return table.Members[m].Away && (seed+uint64(m))%2 == 0 }
			voters, learners := MetadataReplicas(table, voting, lost)
			again, _ := MetadataReplicas(table, voters, lost)
			all := slices.Sorted(slices.Values(slices.Concat(voters, learners)))
			if n := len(voters); n != 1 && n != 3 && n != 5 || n < len(voting) || len(slices.Compact(all)) != len(table.Members) ||
				!slices.Equal(again, voters) {
				t.Fatalf("seed %d: %v became %v, then %v, with learners %v", seed, voting, voters, again, learners)
			}
			voting = voters
		}
	}
}

// Goal: a node without heartbeats for a lease is away, and is back at its next heartbeat; a new controller, and one that was
// paused, wait a full lease before they mark it. Method: one clock, with heartbeats at chosen seconds.
func TestLeases(t *testing.T) {
	table := cluster(3)
	table.Members[1].Start, table.Members[2].Start = 1, 1 // the third has not registered
	at := func(second int) time.Time { return time.Unix(1000+int64(second), 0) }
	l := NewLeases(at(0))
	look := func(second int, want ...Mark) {
		t.Helper()
		got := l.Marks(at(second), table)
		if !slices.Equal(got, want) {
			t.Fatalf("at second %d: %+v, not %+v", second, got, want)
		}
		for _, m := range got {
			table.Members[m.Member].Away = m.Away
		}
	}
	for s := 1; s <= 5; s++ {
		l.Heard(at(s), 1)
		look(s)
	}
	look(6, Mark{2, true})
	look(7)
	l.Heard(at(8), 2)
	look(8, Mark{2, false})
	look(10)
	look(11, Mark{1, true})
	l.Heard(at(12), 1)
	look(13, Mark{1, false})
	look(100) // it stood still
	look(103)
	look(105)
	look(106, Mark{1, true}, Mark{2, true})
	if silent := l.Silent(at(107), 1); silent != 7*time.Second {
		t.Errorf("silent for %v", silent)
	}
}

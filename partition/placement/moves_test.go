package placement

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// in puts nodes into racks, in their order, and away takes nodes away.
func in(t *Table, racks ...string) *Table {
	for i, rack := range racks {
		t.Members[record.MemberID(i+1)].Rack = rack
	}
	return t
}

func away(t *Table, members ...record.MemberID) *Table {
	for _, m := range members {
		t.Members[m].Away = true
	}
	return t
}

// Goal: without a word a topic has three replicas where they can be, first on nodes that are there, and in as many racks as there
// are. Method: a table of clusters.
func TestAssignOfSeveral(t *testing.T) {
	for name, c := range map[string]struct {
		table    *Table
		defaults Defaults
		want     []ids
	}{
		"one member":       {cluster(1), Defaults{}, []ids{{1}, {1}}},
		"two":              {cluster(2), Defaults{}, []ids{{1}, {2}}},
		"three":            {cluster(3), Defaults{}, []ids{{1, 2, 3}, {2, 3, 1}}},
		"one is away":      {away(cluster(3), 2), Defaults{}, []ids{{1, 3, 2}, {3, 1, 2}}},
		"two of four away": {away(cluster(4), 2, 4), Defaults{}, []ids{{1, 3, 2}, {3, 1, 4}}},
		"one of four away": {away(cluster(4), 2), Defaults{}, []ids{{1, 3, 4}, {3, 4, 1}}},
		"said otherwise":   {cluster(3), Defaults{Replicas: 1}, []ids{{1}, {2}}},
		"three racks":      {in(cluster(5), "a", "a", "a", "b", "c"), Defaults{}, []ids{{1, 4, 5}, {4, 5, 2}}},
		"two racks":        {in(cluster(4), "a", "a", "a", "b"), Defaults{}, []ids{{1, 4, 2}, {4, 2, 3}}},
		"some say none":    {in(cluster(4), "a", "a"), Defaults{}, []ids{{1, 3, 4}, {3, 4, 2}}},
	} {
		plan, err := Assign(c.table, Wanted{Partitions: 2, Replicas: -1}, c.defaults)
		if err != nil || !reflect.DeepEqual(plan, c.want) {
			t.Errorf("%s: %v, %v", name, plan, err)
		}
	}
	_, err := Assign(away(cluster(3), 2, 3), Wanted{Partitions: 1, Replicas: 3}, Defaults{})
	if fault.CodeOf(err) != fault.InvalidReplicationFactor || !strings.Contains(err.Error(), "2 of 3 are away") {
		t.Error(err)
	}
	own := Wanted{-1, -1, map[record.Partition]ids{0: {2}}}
	if _, err = Assign(away(cluster(3), 2), own, Defaults{}); fault.CodeOf(err) != fault.InvalidReplicaAssignment {
		t.Error(err)
	}
}

func membersIn(moves []Move) map[record.Partition]ids {
	plan := map[record.Partition]ids{}
	for _, m := range moves {
		plan[m.Partition] = m.Members
	}
	return plan
}

type plan = map[record.Partition]ids

// Goal: a topic gets more replicas where there is room, and loses those that are missed least; the others stay. Method: a table of
// plans.
func TestResize(t *testing.T) {
	moving := cluster(4, ids{1})
	moving.ByID[record.TopicID{1}].Partitions[0] = Partition{
		Replicas: []Replica{{ID: 1, Member: 1}, {ID: 2, Member: 2, Joins: true}, {ID: 3, Member: 3, Joins: true}},
		Next:     []Replica{{ID: 1, Member: 1}},
	}
	for name, c := range map[string]struct {
		table *Table
		n     int
		want  plan
		code  fault.Code
	}{
		"grows":             {cluster(3, ids{1, 2}), 3, plan{0: {1, 3, 2}, 1: {2, 1, 3}}, fault.None},
		"other racks first": {in(cluster(4, ids{1}), "a", "a", "b", "c"), 3, plan{0: {1, 3, 4}}, fault.None},
		"has them":          {cluster(3, ids{1}), 1, plan{}, fault.None},
		"too many":          {cluster(2, ids{1}), 3, nil, fault.InvalidReplicationFactor},
		"two":               {cluster(3, ids{1}), 2, plan{0: {1, 2, 3}}, fault.None},
		"others leave":      {moving, 3, nil, fault.InvalidReplicationFactor},
	} {
		moves, err := Resize(c.table, c.table.Topics["t0"], c.n)
		if fault.CodeOf(err) != c.code || err == nil && !reflect.DeepEqual(membersIn(moves), c.want) {
			t.Errorf("%s: %+v, %v", name, moves, err)
		}
	}
	table := away(cluster(5), 2)
	table.Topics["t"] = &Topic{Name: "t", Partitions: []Partition{
		{Replicas: []Replica{{ID: 1, Member: 1}, {ID: 2, Member: 2}, {ID: 3, Member: 3}}},
	}}
	if moves, err := Resize(table, table.Topics["t"], 1); err != nil || !slices.Equal(moves[0].Members, ids{1}) {
		t.Errorf("%+v, %v", moves, err)
	}
	table.Members[1].Away, table.Members[2].Away = true, false
	if moves, err := Resize(table, table.Topics["t"], 1); err != nil || !slices.Equal(moves[0].Members, ids{2}) {
		t.Errorf("the leader is away: %+v, %v", moves, err)
	}
}

// Goal: a valid manual assignment is accepted, and only its changes are planned. Method: good and bad plans for a topic, one of
// whose nodes is away.
func TestReassign(t *testing.T) {
	table := away(cluster(5, ids{1, 2}), 2, 5)
	table.Topics["t0"].Partitions[1].Next = []Replica{{ID: 9, Member: 3, Joins: true}}
	for name, c := range map[string]struct {
		plan plan
		want plan
		code fault.Code
	}{
		"moves":              {plan{0: {3}, 1: {3}}, plan{0: {3}}, fault.None},
		"more":               {plan{0: {3, 1, 4}}, plan{0: {3, 1, 4}}, fault.None},
		"two":                {plan{0: {3, 1}}, nil, fault.InvalidReplicationFactor},
		"none":               {plan{0: {}}, nil, fault.InvalidReplicationFactor},
		"twice":              {plan{0: {3, 3, 1}}, nil, fault.InvalidReplicaAssignment},
		"away":               {plan{0: {5}}, nil, fault.InvalidReplicaAssignment},
		"unknown":            {plan{0: {6}}, nil, fault.InvalidReplicaAssignment},
		"gives it up":        {plan{1: {2}}, nil, fault.InvalidReplicaAssignment},
		"no such partition":  {plan{2: {1}}, nil, fault.UnknownTopicOrPartition},
		"negative partition": {plan{-1: {1}}, nil, fault.UnknownTopicOrPartition},
	} {
		moves, err := Reassign(table, table.Topics["t0"], c.plan)
		if fault.CodeOf(err) != c.code || err == nil && !reflect.DeepEqual(membersIn(moves), c.want) {
			t.Errorf("%s: %+v, %v", name, moves, err)
		}
	}
}

// Goal: with the third node the cluster's own topics and those whose number nobody named get three replicas, and no others.
// Method: three topics in clusters of each size, and once more when they move.
func TestRaise(t *testing.T) {
	for members, want := range []int{1: 0, 2: 0, 3: 2, 4: 2} {
		if members == 0 {
			continue
		}
		table := cluster(members, ids{1}, ids{1}, ids{1})
		table.Topics["t0"].Internal, table.Topics["t2"].DefaultReplicas = true, true
		moves := Raise(table, Defaults{})
		if len(moves) != want {
			t.Fatalf("%d members: %+v", members, moves)
		}
		for _, m := range moves {
			if m.Topic == table.Topics["t1"].ID || len(m.Members) != 3 || m.Members[0] != 1 {
				t.Errorf("%d members: %+v", members, m)
			}
			p := &table.ByID[m.Topic].Partitions[0]
			for i, on := range m.Members {
				p.Next = append(p.Next, Replica{ID: record.ReplicaID(10 + i), Member: on, Joins: i > 0})
			}
		}
		if again := Raise(table, Defaults{}); len(again) != 0 {
			t.Errorf("%d members: again %+v", members, again)
		}
		if more := Raise(table, Defaults{Replicas: 1}); len(more) != 0 {
			t.Errorf("%d members: %+v", members, more)
		}
	}
}

// Goal: the replicas of a dead node go elsewhere, in their places, but for those whose log nobody else has. Method: a node with
// each, replaced by one node and by all.
func TestReplace(t *testing.T) {
	three := Partition{Replicas: []Replica{{ID: 11, Member: 2}, {ID: 12, Member: 1}, {ID: 13, Member: 3}}}
	table := away(cluster(5, ids{1}), 1)
	table.Topics["u"] = &Topic{Name: "u", ID: record.TopicID{9}, Partitions: []Partition{three, three}}
	if moves := Replace(table, 1, 4); len(moves) != 2 || !reflect.DeepEqual(membersIn(moves), plan{0: {2, 4, 3}, 1: {2, 4, 3}}) {
		t.Errorf("onto one: %+v", moves)
	}
	if moves := Replace(table, 1, 0); !reflect.DeepEqual(membersIn(moves), plan{0: {2, 4, 3}, 1: {2, 5, 3}}) {
		t.Errorf("onto all: %+v", moves)
	}
	if moves := Replace(table, 1, 3); len(moves) != 0 {
		t.Errorf("onto one that has them: %+v", moves)
	}
	for to, bad := range map[record.MemberID]bool{0: false, 4: false, 1: true, 9: true} {
		if err := CheckReplace(table, 1, to); (fault.CodeOf(err) == fault.InvalidReplicaAssignment) != bad {
			t.Errorf("by %d: %v", to, err)
		}
	}
	if CheckReplace(table, 9, 1) == nil || CheckReplace(table, 2, 1) == nil {
		t.Error("an unknown member, or by one that is away")
	}
	table.Members[1].Away = false
	if moves := Replace(table, 1, 4); len(moves) != 3 {
		t.Errorf("of one that is there: %+v", moves)
	}
}

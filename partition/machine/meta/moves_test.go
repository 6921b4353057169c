package meta

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// homes remembers where each replica ever was, and who has gone.
type homes struct {
	at   map[record.ReplicaID]string
	gone map[record.ReplicaID]bool
	was  map[record.ReplicaID]bool
}

func newHomes() *homes {
	return &homes{at: map[record.ReplicaID]string{}, gone: map[record.ReplicaID]bool{}, was: map[record.ReplicaID]bool{}}
}

// check finds what no table may do to replicas: give an id twice or take it back into use, leave a partition without a replica,
// or put two of one partition on a node.
func (h *homes) check(t *placement.Table) error {
	now := map[record.ReplicaID]bool{}
	for _, m := range t.MembersByID() {
		if m.Metadata != 0 {
			if err := h.live(now, m.Metadata, fmt.Sprintf("metadata on %d", m.ID)); err != nil {
				return err
			}
			delete(now, m.Metadata) // the only node may stop saying it, and begin again
		}
	}
	for _, topic := range t.TopicsByName() {
		for p, partition := range topic.Partitions {
			on := map[record.MemberID]bool{}
			for _, r := range partition.All() {
				if on[r.Member] {
					return fmt.Errorf("%s/%d has two replicas on member %d: %+v", topic.Name, p, r.Member, partition)
				}
				on[r.Member] = true
				if err := h.live(now, r.ID, fmt.Sprintf("%s/%d on %d", topic.ID, p, r.Member)); err != nil {
					return err
				}
			}
			if len(partition.Replicas) == 0 {
				return fmt.Errorf("%s/%d has no replica", topic.Name, p)
			}
		}
	}
	for id := range h.was {
		if !now[id] {
			h.gone[id] = true
		}
	}
	h.was = now
	return nil
}

func (h *homes) live(now map[record.ReplicaID]bool, id record.ReplicaID, at string) error {
	if was, ok := h.at[id]; ok && was != at || h.gone[id] || now[id] {
		return fmt.Errorf("replica %d is %s, was %s, gone: %v", id, at, was, h.gone[id])
	}
	h.at[id], now[id] = at, true
	return nil
}

// keepVoters finds replicas that went while they may still have had a vote: a command other than ReplicasMoved takes away only
// those that it calls lost.
func keepVoters(before, after *placement.Table, c *diskv1.MetadataCommand) error {
	if c.GetReplicasMoved() != nil {
		return nil
	}
	for id, topic := range after.ByID {
		was, ok := before.ByID[id]
		if !ok {
			continue
		}
		for p, partition := range was.Partitions {
			for _, r := range partition.All() {
				lost := slices.ContainsFunc(c.GetMoveReplicas().GetMoves(), func(m *diskv1.PartitionMove) bool {
					return int(m.Partition) == p && slices.Contains(m.Lost, uint64(r.ID))
				})
				if !lost && !slices.Contains(topic.Partitions[p].All(), r) {
					return fmt.Errorf("%s/%d: %+v went, of %+v is left %+v", topic.Name, p, r, partition, topic.Partitions[p])
				}
			}
		}
	}
	return nil
}

// Goal: whatever is asked for, in whatever order, no replica comes back under its id or goes while it may have a vote, and no
// partition loses all who have its log. Method: random scripts, each table against all before it.
func TestReplicasNeverComeBack(t *testing.T) {
	moves := 0
	for seed := range uint64(200) {
		m, h := New(), newHomes()
		for _, e := range script(seed, scriptLength) {
			before, command := m.Table(), new(diskv1.MetadataCommand)
			_ = m.Apply(e)
			must(proto.Unmarshal(e.Payload(), command) == nil, "decode")
			if err := errors.Join(h.check(m.Table()), keepVoters(before, m.Table(), command)); err != nil {
				t.Fatalf("seed %d entry %d: %v", seed, e.Index, err)
			}
			moves += len(placement.Moving(m.Table()))
		}
	}
	if moves < 500 {
		t.Errorf("the scripts are lame: %d moves", moves)
	}
}

// Goal: the checker finds what it is for. Method: negative control: tables that do each of it.
func TestHomesFindFaults(t *testing.T) {
	type replicas = []placement.Replica
	table := func(partitions ...placement.Partition) *placement.Table {
		return &placement.Table{Topics: map[string]*placement.Topic{"t": {Name: "t", Partitions: partitions}}}
	}
	one, two := placement.Replica{ID: 1, Member: 1}, placement.Replica{ID: 2, Member: 2}
	for name, tables := range map[string][]*placement.Table{
		"came back": {
			table(placement.Partition{Replicas: replicas{one}}), table(placement.Partition{Replicas: replicas{two}}),
			table(placement.Partition{Replicas: replicas{one}}),
		},
		"elsewhere": {
			table(placement.Partition{Replicas: replicas{one}}), table(placement.Partition{Replicas: replicas{{ID: 1, Member: 2}}}),
		},
		"twice":         {table(placement.Partition{Replicas: replicas{one}}, placement.Partition{Replicas: replicas{one}})},
		"two on member": {table(placement.Partition{Replicas: replicas{one, {ID: 2, Member: 1}}})},
		"none":          {table(placement.Partition{})},
	} {
		h, err := newHomes(), error(nil)
		for i, is := range tables {
			if err != nil {
				t.Errorf("%s: table %d: %v", name, i-1, err)
			}
			err = h.check(is)
		}
		if err == nil {
			t.Errorf("%s: not found", name)
		}
	}
	id := record.TopicID{1}
	before := table(placement.Partition{Replicas: replicas{one}, Next: replicas{two}})
	after := table(placement.Partition{Replicas: replicas{one}})
	for _, t := range []*placement.Table{before, after} {
		t.ByID = map[record.TopicID]*placement.Topic{id: t.Topics["t"]}
	}
	if keepVoters(before, after, new(diskv1.MetadataCommand)) == nil {
		t.Error("a replica that may vote went unseen")
	}
}

// cluster is a machine with nodes that have all joined and registered.
type cluster struct {
	t  *testing.T
	m  *Machine
	at uint64
}

func newCluster(t *testing.T, members int) *cluster {
	c := &cluster{t: t, m: New()}
	c.apply(initCluster("c", 1))
	c.register(placement.Member{ID: 1, Metadata: 1})
	for id := record.MemberID(2); int(id) <= members; id++ {
		c.join(uint64(100 * id))
		c.register(*c.m.Table().Members[id])
	}
	return c
}

func (c *cluster) try(command Command) error {
	c.t.Helper()
	if err := Readable(c.m.Table(), command); err != nil {
		c.t.Fatal(err)
	}
	c.at++
	return c.m.Apply(entry(c.at, command))
}

func (c *cluster) apply(command Command) {
	c.t.Helper()
	if err := c.try(command); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) join(directory uint64) {
	c.t.Helper()
	command, err := policy.JoinMember(c.m.Table(), directory, fmt.Sprintf("new:%d", directory), Newest)
	if err != nil {
		c.t.Fatal(err)
	}
	if !command.IsZero() {
		c.apply(command)
	}
}

// register begins the next start of a node.
func (c *cluster) register(m placement.Member) {
	c.t.Helper()
	m.Link, m.Newest, m.Start = fmt.Sprintf("host:%d", m.ID), Newest, m.Start+1
	command, err := policy.RegisterMember(c.m.Table(), m)
	if err != nil {
		c.t.Fatal(err)
	}
	c.apply(command)
}

// move asks for nodes of partition 0 of topic t.
func (c *cluster) move(lost []record.ReplicaID, members ...record.MemberID) error {
	c.t.Helper()
	topic := c.m.Table().Topics["t"]
	return c.try(policy.MoveReplicas(topic, []placement.Move{{Members: members, Lost: lost}}, false))
}

func (c *cluster) moved(ids ...record.ReplicaID) error {
	c.t.Helper()
	return c.try(policy.ReplicasMoved(record.TopicPartition{Topic: c.m.Table().Topics["t"].ID}, ids))
}

// Goal: a partition goes to other nodes step by step: who stays keeps its id, who is new joins, who may vote stays until the
// others have taken over, and who was to leave is not called back. Method: one partition through moves that change on the way.
func TestMoves(t *testing.T) {
	type replicas = []placement.Replica
	c := newCluster(t, 5) // which have replicas 1 to 5 of the metadata log
	c.apply(createTopic("t", false, nil, [][]record.MemberID{{1, 2, 3}}))
	look := func(what string, now, next replicas) {
		t.Helper()
		if is := c.m.Table().Topics["t"].Partitions[0]; !reflect.DeepEqual(is, placement.Partition{Replicas: now, Next: next}) {
			t.Fatalf("%s: %+v", what, is)
		}
	}
	refused := func(what string, err error, code fault.Code) {
		t.Helper()
		if fault.CodeOf(err) != code {
			t.Fatalf("%s: %v", what, err)
		}
	}
	r6, r7, r8 := placement.Replica{ID: 6, Member: 1}, placement.Replica{ID: 7, Member: 2}, placement.Replica{ID: 8, Member: 3}
	r9, r10 := placement.Replica{ID: 9, Member: 4, Joins: true}, placement.Replica{ID: 10, Member: 5, Joins: true}
	r11 := placement.Replica{ID: 11, Member: 3, Joins: true}
	look("made", replicas{r6, r7, r8}, nil)
	must(c.move(nil, 3, 1, 2) == nil, "another leader")
	look("another leader", replicas{r8, r6, r7}, nil)
	must(c.move(nil, 2, 3, 4) == nil, "move")
	look("move", replicas{r8, r6, r7}, replicas{r7, r8, r9})
	before := c.m.Table()
	must(c.move(nil, 2, 3, 4) == nil && c.m.Table() == before, "the same again")
	refused("call back", c.move(nil, 1, 2, 3), fault.InvalidReplicaAssignment)
	refused("unknown member", c.move(nil, 7), fault.InvalidReplicaAssignment)
	must(c.move(nil, 2, 3, 5) == nil, "another wish")
	look("another wish", replicas{r8, r6, r7, r9}, replicas{r7, r8, r10})
	refused("call back the new one", c.move(nil, 2, 3, 4), fault.InvalidReplicaAssignment)
	refused("old wish came true", c.moved(7, 8, 9), fault.InvalidRequest)
	must(c.moved(7, 8, 10) == nil, "moved")
	must(c.moved(7, 8, 10) == nil, "moved, told twice")
	look("moved", replicas{r7, r8, r10}, nil)
	must(c.move([]record.ReplicaID{8}, 2, 3, 5) == nil, "lost")
	look("lost", replicas{r7, r10}, replicas{r7, r11, r10})
	must(c.moved(7, 11, 10) == nil, "made anew")
	refused("all lost", c.move([]record.ReplicaID{7, 10, 11}, 2, 3, 5), fault.InvalidReplicaAssignment)
	look("all lost", replicas{r7, r11, r10}, nil)
	if hosted := placement.ReplicasOf(c.m.Table(), 5); len(hosted) != 1 || !hosted[0].Joins {
		t.Errorf("%+v", hosted)
	}
}

package controller

import (
	"slices"
	"testing"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

type assignment = map[record.Partition][]record.MemberID

// inFour runs a test in a world of four nodes.
func inFour(t *testing.T, test func(w *world)) {
	inWorld(t, "a:9000", func(w *world) {
		for directory := range uint64(3) {
			w.join(directory + 7)
		}
		w.pass(5)
		test(w)
	})
}

// Goal: the next controller continues an unfinished move, from the table alone. Method: the controller changes while the
// partition's leader works on the move; the response to the first controller comes late.
func TestMoveOutlivesItsController(t *testing.T) {
	inFour(t, func(w *world) {
		topic := w.create("t", 1, 3)
		tp := record.TopicPartition{Topic: topic.ID}
		w.hold(true, nil)
		if err := w.alter(meta.ReplicaChange{Topic: "t", Assignment: assignment{0: {4, 1, 2}}}); err != nil {
			t.Fatal(err)
		}
		w.pass(2)
		next := w.table().Topics["t"].Partitions[0].Next
		if w.asked(tp) != 1 || len(next) != 3 {
			t.Fatalf("asked %d times for %+v", w.asked(tp), next)
		}
		w.elect()
		if w.pass(2); w.asked(tp) != 2 {
			t.Fatalf("the next controller asked %d times", w.asked(tp)-1)
		}
		w.hold(false, nil)
		w.pass(1)
		if is := w.table().Topics["t"].Partitions[0]; len(is.Next) != 0 || !slices.Equal(is.Replicas, next) {
			t.Errorf("%+v", is)
		}
		if w.pass(100); w.asked(tp) != 2 {
			t.Errorf("asked %d times", w.asked(tp))
		}
	})
}

// Goal: a node sends few copies at a time, what fails is tried again with pauses, and all get there. Method: more partitions than
// there are slots, with leaders that are slow, then fail, then work.
func TestMovesAreFew(t *testing.T) {
	inFour(t, func(w *world) {
		w.create("t", 12, 1)
		w.hold(true, nil)
		requests := len(w.since(0))
		if err := w.alter(meta.ReplicaChange{Topic: "t", Replicas: 3}); err != nil {
			t.Fatal(err)
		}
		w.pass(30)
		begun, from := w.since(requests), map[record.MemberID]bool{}
		for _, tp := range begun {
			leader, _ := w.leader(tp)
			from[leader] = true
		}
		if len(slices.Compact(slices.SortedFunc(slices.Values(begun), byNumber))) != len(from) { // each takes both slots of its leader
			t.Errorf("%v move at a time", begun)
		}
		w.hold(false, errNoLeader)
		w.pass(20)
		if n := w.asked(begun[0]); n < 3 || n > 15 {
			t.Errorf("%v was tried %d times", begun[0], n)
		}
		w.hold(false, nil)
		if w.pass(10); len(placement.Moving(w.table())) != 0 {
			t.Errorf("%v still move", placement.Moving(w.table()))
		}
	})
}

func byNumber(a, b record.TopicPartition) int { return int(a.Partition - b.Partition) }

// Goal: a target that changes during a move applies at once, a late response for the old target does not, and deleting a topic
// ends its moves. Method: two targets for one partition whose responses are held, then the topic is deleted while it moves.
func TestWishChanges(t *testing.T) {
	inFour(t, func(w *world) {
		topic := w.create("t", 1, 1)
		tp, home := record.TopicPartition{Topic: topic.ID}, topic.Partitions[0].Replicas[0].Member
		others := slices.DeleteFunc([]record.MemberID{1, 2, 3, 4}, func(m record.MemberID) bool { return m == home })
		w.hold(true, nil)
		for _, to := range others[:2] {
			if err := w.alter(meta.ReplicaChange{Topic: "t", Assignment: assignment{0: {to}}}); err != nil {
				t.Fatal(err)
			}
			w.pass(2)
		}
		if w.asked(tp) != 2 {
			t.Fatalf("asked %d times", w.asked(tp))
		}
		err := w.alter(meta.ReplicaChange{Topic: "t", Assignment: assignment{0: {home}}})
		if fault.CodeOf(err) != fault.InvalidReplicaAssignment {
			t.Errorf("who leaves was called back: %v", err)
		}
		w.hold(false, nil)
		w.pass(2)
		is := w.table().Topics["t"].Partitions[0]
		if len(is.Next) != 0 || len(is.Replicas) != 1 || is.Replicas[0].Member != others[1] {
			t.Errorf("%+v", is)
		}
		w.hold(true, nil)
		if err := w.alter(meta.ReplicaChange{Topic: "t", Replicas: 3}); err != nil {
			t.Fatal(err)
		}
		w.pass(2)
		deleted(t, w.ref, meta.TopicRef{Name: "t"})
		w.pass(2)
		entries, requests := w.entries(), len(w.since(0))
		w.hold(false, nil)
		if w.pass(20); w.entries() != entries || len(w.since(requests)) != 0 {
			t.Errorf("%d entries and %d requests for a topic that has gone", w.entries()-entries, len(w.since(requests)))
		}
	})
}

// Goal: the replicas of a dead node get a new home, and its partitions are whole again. Method: one of four nodes dies, its
// topics go to the one that is left.
func TestReplaceMember(t *testing.T) {
	inFour(t, func(w *world) {
		for _, name := range []string{"a", "b"} {
			w.create(name, 4, 3)
		}
		delete(w.members, 2)
		w.pass(10)
		if a := <-ask(w.ref, ReplaceMember{Old: 3, New: 2}); fault.CodeOf(a.err) != fault.InvalidReplicaAssignment {
			t.Errorf("by a dead one: %v", a.err)
		}
		get[Done](t, w.ref, ReplaceMember{Old: 2})
		w.pass(10)
		for _, topic := range w.table().TopicsByName() {
			for p, partition := range topic.Partitions {
				if _, has := partition.On(2); has || len(partition.All()) != 3 {
					t.Errorf("%s/%d: %+v", topic.Name, p, partition)
				}
			}
		}
	})
}

// Goal: requests for other replicas are answered topic by topic, and what is only validated changes nothing; a replica that lost its
// log is made anew under another id, once. Method: good and bad ones.
func TestAlterReplicas(t *testing.T) {
	inFour(t, func(w *world) {
		topic := w.create("t", 1, 3)
		table := w.table()
		errs := get[ReplicasAltered](t, w.ref, AlterReplicas{ValidateOnly: true, Topics: []meta.ReplicaChange{
			{Topic: "t", Replicas: 1}, {Topic: "u", Replicas: 1}, {Topic: "u", Replicas: 1}, {Topic: "x", Replicas: 1},
		}}).Errs
		for i, code := range []fault.Code{fault.None, fault.InvalidRequest, fault.InvalidRequest, fault.UnknownTopicOrPartition} {
			if fault.CodeOf(errs[i]) != code {
				t.Errorf("%d: %v", i, errs[i])
			}
		}
		bad := fault.InvalidReplicationFactor
		for replicas, code := range map[int]fault.Code{0: bad, 5: bad, 2: fault.None, 3: fault.None, -1: fault.None} {
			if err := w.alter(meta.ReplicaChange{Topic: "t", Replicas: replicas}); fault.CodeOf(err) != code || w.table() != table {
				t.Errorf("%d replicas: %v", replicas, err)
			}
		}
		lost := topic.Partitions[0].Replicas[1]
		for range 2 {
			get[Done](t, w.ref, RenewReplica{Partition: record.TopicPartition{Topic: topic.ID}, Replica: lost.ID})
			w.pass(2)
		}
		is := w.table().Topics["t"].Partitions[0]
		if anew := is.Replicas[1]; anew.Member != lost.Member || anew.ID == lost.ID || !anew.Joins || len(is.Next) != 0 {
			t.Errorf("%+v", is)
		}
	})
}

package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: nothing of this runs for a node that nobody can join: no command, not even a message. Method: a few beats of one node;
// one that others can reach is the control.
func TestNobodyJoins(t *testing.T) {
	for link, runs := range map[string]bool{"": false, "a:9000": true} {
		inWorld(t, link, func(w *world) {
			w.create("t", 1, -1)
			<-time.After(time.Second / 2)
			entries, messages := w.entries(), w.messages()
			<-time.After(5 * placement.Beat)
			if w.entries() != entries || (w.messages() != messages) != runs || len(w.since(0)) != 0 {
				t.Errorf("link %q: %d entries, %d messages, %v", link, w.entries()-entries, w.messages()-messages, w.since(0))
			}
		})
	}
}

// Goal: two data directories join, get the metadata log at once and vote when both are there; the topics whose number of replicas
// nobody named follow. Method: a cluster that grows, node after node.
func TestClusterOfThree(t *testing.T) {
	inWorld(t, "a:9000", func(w *world) {
		offsets := meta.NewTopic{Name: config.OffsetsTopic, Internal: true, Wanted: placement.Wanted{Partitions: 3, Replicas: 1}}
		if made := created(t, w.ref, []meta.NewTopic{offsets})[0]; made.Err != nil {
			t.Fatal(made.Err)
		}
		w.create("named", 1, 1)
		w.create("default", 1, -1)
		request := JoinCluster{Directory: 7, Link: "b:9000", Newest: meta.Newest}
		two := get[Joined](t, w.ref, request)
		if again := get[Joined](t, w.ref, request); two != again || two.Cluster != "c" || two.Member != 2 {
			t.Errorf("%+v, then %+v", two, again)
		}
		if voters, learners := w.votes(metadataLog); len(voters) != 1 || !slices.Equal(learners, []record.ReplicaID{two.Metadata}) {
			t.Errorf("before the second has begun %v vote and %v learn", voters, learners)
		}
		w.start(two.Member, two.Metadata, 1)
		w.pass(10)
		if voters, _ := w.votes(metadataLog); len(voters) != 1 || w.table().Topics["default"].Replicas() != 1 {
			t.Errorf("of two members %v vote", voters)
		}
		three := w.join(8)
		w.pass(10)
		if voters, learners := w.votes(metadataLog); !slices.Equal(voters, []record.ReplicaID{1, two.Metadata, three.Metadata}) ||
			len(learners) != 0 {
			t.Errorf("of three members %v vote and %v learn", voters, learners)
		}
		for name, replicas := range map[string]int{"named": 1, "default": 3, config.OffsetsTopic: 3} {
			topic := w.table().Topics[name]
			for p, partition := range topic.Partitions {
				voters, _ := w.votes(record.TopicPartition{Topic: topic.ID, Partition: record.Partition(p)})
				if len(partition.Replicas) != replicas || len(partition.Next) != 0 ||
					replicas > 1 && !slices.Equal(idsOf(partition.Replicas), voters) {
					t.Errorf("%s/%d: %+v, voters %v", name, p, partition, voters)
				}
			}
		}
		w.pass(100) // the balancer spreads the leaders
		entries, requests := w.entries(), len(w.since(0))
		w.pass(100)
		if w.entries() != entries || len(w.since(0)) != requests {
			t.Errorf("at rest: %d entries, requests %v", w.entries()-entries, w.since(requests))
		}
		if listed := get[MembersListed](t, w.ref, ListMembers{}).Members; len(listed) != 3 || listed[2].FreeBytes != 1<<30 ||
			listed[2].Member != 3 || listed[2].Silent != 0 || listed[2].Ahead.Round(time.Minute) != time.Hour {
			t.Errorf("%+v", listed)
		}
	})
}

// Goal: a node is away when its lease has ended, and back when it is heard; only that is written. A new controller gives
// everybody a full lease. Method: nodes that go silent, once while controllers change faster than a lease.
func TestMembersGoAndCome(t *testing.T) {
	inWorld(t, "a:9000", func(w *world) {
		w.join(7)
		w.join(8)
		w.pass(10)
		entries, three := w.entries(), w.members[3]
		delete(w.members, 3)
		if w.pass(5); w.away(3) {
			t.Error("away before its lease has ended")
		}
		if w.pass(3); !w.away(3) || w.away(2) {
			t.Error("not away when its lease has ended")
		}
		w.members[3] = three
		if w.pass(2); w.away(3) || w.entries() != entries+2 {
			t.Errorf("away: %v, after %d entries", w.away(3), w.entries()-entries)
		}
		delete(w.members, 3)
		for range 4 {
			w.pass(4)
			w.elect()
		}
		if w.away(3) {
			t.Error("away by a controller that has not listened for a lease")
		}
		if w.pass(8); !w.away(3) {
			t.Error("not away by the last controller")
		}
		w.join(9)
		delete(w.members, 4)
		if w.pass(4); w.away(4) {
			t.Error("away before it could say anything")
		}
	})
}

// Goal: a voter of the metadata log stays one while its node is away, until that takes long and another is there in its place.
// Method: four nodes, one of which goes for good, then comes back.
func TestLostVoterIsReplaced(t *testing.T) {
	inWorld(t, "a:9000", func(w *world) {
		for directory := range uint64(3) {
			w.join(directory + 7)
		}
		w.pass(5)
		before, learners := w.votes(metadataLog)
		if len(before) != 3 || len(learners) != 1 {
			t.Fatalf("%v vote, %v learn", before, learners)
		}
		two := w.members[2]
		delete(w.members, 2)
		w.pass(int(placement.LongAway/time.Second) - 10)
		if voters, _ := w.votes(metadataLog); !slices.Equal(voters, before) {
			t.Errorf("too early %v vote", voters)
		}
		w.pass(20)
		after, learners := w.votes(metadataLog)
		if len(after) != 3 || !slices.Contains(after, w.table().Members[4].Metadata) || learners[0] != w.table().Members[2].Metadata {
			t.Errorf("%v vote, %v learn", after, learners)
		}
		w.members[2] = two
		w.pass(20)
		if voters, _ := w.votes(metadataLog); !slices.Equal(voters, after) {
			t.Errorf("when it is back %v vote", voters)
		}
	})
}

// Goal: an older copy of a node is rejected, and so is a node that has not registered, or cannot read what the cluster writes.
// Method: each case directly.
func TestCopiesAreRefused(t *testing.T) {
	inWorld(t, "a:9000", func(w *world) {
		joined := w.join(7)
		w.start(joined.Member, joined.Metadata, 2)
		is := RegisterMember{ID: 2, Link: "b:1", Metadata: joined.Metadata, Start: 1, Newest: meta.Newest}
		for _, c := range []struct {
			m    any
			code fault.Code
		}{
			{is, fault.FencedInstanceID},
			{Here{Member: 2, Start: 1, Life: 101}, fault.FencedInstanceID},
			{Here{Member: 2, Start: 2, Life: 101}, fault.FencedInstanceID},
			{Here{Member: 2, Start: 3, Life: 103}, fault.InvalidRequest},
			{Here{Member: 9, Start: 1}, fault.InvalidRequest},
			{JoinCluster{Directory: 9, Link: "c:1"}, fault.UnsupportedVersion},
			{JoinCluster{Link: "c:1", Newest: meta.Newest}, fault.InvalidRequest},
		} {
			if a := <-ask(w.ref, c.m); fault.CodeOf(a.err) != c.code {
				t.Errorf("%+v: %v", c.m, a.err)
			}
		}
	})
	inWorld(t, "", func(w *world) {
		if a := <-ask(w.ref, JoinCluster{Directory: 9, Link: "c:1", Newest: meta.Newest}); fault.CodeOf(a.err) != fault.InvalidRequest {
			t.Errorf("nobody can be reached: %v", a.err)
		}
	})
}

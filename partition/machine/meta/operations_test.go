package meta

import (
	"reflect"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// sameAfterRestore sees a snapshot of some version give the table back.
func (c *cluster) sameAfterRestore(version uint32) {
	c.t.Helper()
	if got := snapshotOf(c.m).Version; got != version {
		c.t.Errorf("the snapshot has version %d, want %d", got, version)
	}
	if restored := reborn(c.t, c.m); !reflect.DeepEqual(restored.Table(), c.m.Table()) {
		c.t.Errorf("restored as %+v, was %+v", restored.Table(), c.m.Table())
	}
}

// Goal: a node is removed only when it keeps nothing; then it stays rejected, and its id is never given again, also after a
// snapshot.
// Method: the node with the highest id leaves.
func TestMemberIsRemoved(t *testing.T) {
	c := newCluster(t, 4)
	c.apply(createTopic("t", false, nil, [][]record.MemberID{{1, 2, 4}}))
	four := *c.m.Table().Members[4]
	c.apply(policy.SetMemberState(4, placement.StateLeaving, 3))
	c.register(four)
	if is := c.m.Table().Members[4]; is.State != placement.StateLeaving || is.Successor != 3 {
		t.Fatalf("after a restart: %+v", is)
	}
	c.sameAfterRestore(snapshotOfOperations)
	if c.try(policy.SetMemberState(4, placement.StateRemoved, 0)) == nil {
		t.Fatal("a member is removed that keeps a replica")
	}
	must(c.move(nil, 1, 2, 3) == nil && c.moved(5, 6, 8) == nil, "move")
	c.apply(policy.SetMemberState(4, placement.StateRemoved, 0))
	c.sameAfterRestore(snapshotOfOperations)
	c.m = reborn(t, c.m)
	four.Start += 2
	if _, err := policy.RegisterMember(c.m.Table(), four); err == nil || CheckLife(c.m.Table(), 4, four.Start, four.Life) == nil {
		t.Error("a removed member comes back")
	}
	if c.join(77); c.m.Table().Members[5] == nil {
		t.Errorf("the next member is one of %v", c.m.Table().Members)
	}
}

// Goal: a node of an earlier build holds the new commands back, but for its own removal when it is dead. Method: one of four is
// old.
func TestOperationsWaitForAllMembers(t *testing.T) {
	c := newCluster(t, 4)
	c.apply(createTopic("t", false, nil, [][]record.MemberID{{1, 2, 4}}))
	old := *c.m.Table().Members[4]
	old.Start, old.Newest = old.Start+1, versionOfDefinitions
	c.apply(registerReachable(old))
	drain, leave := policy.SetMemberState(1, placement.StateDraining, 0), policy.SetMemberState(4, placement.StateLeaving, 0)
	for _, command := range []Command{drain, leave} {
		if err := Readable(c.m.Table(), command); fault.CodeOf(err) != fault.UnsupportedVersion {
			t.Errorf("while it is there: %v", err)
		}
	}
	c.apply(policy.MarkMember(4, true, 1000))
	if Readable(c.m.Table(), drain) == nil {
		t.Error("a member that may come back is passed over")
	}
	c.sameAfterRestore(snapshotOfSeveral)
	c.apply(leave)
	c.apply(drain)
}

// Goal: a new cluster has its balancer on, in a command and a snapshot that earlier builds read; its settings and pins are kept. Method:
// versions, and restored snapshots.
func TestBalancerIsStored(t *testing.T) {
	founding, _ := policy.InitCluster("c", 1)
	m, _ := replay([]state.Entry{entry(1, founding), entry(2, registerMember(1, "", ""))})
	if founding.stored.Version != 1 || snapshotOf(m).Version != snapshotOfMost || reborn(t, m).Table().Balancer.Mode != placement.Balancing {
		t.Errorf("a new cluster: %+v", snapshotOf(m))
	}
	c := newCluster(t, 3)
	c.apply(createTopic("t", false, nil, [][]record.MemberID{{1, 2, 3}}))
	if mode := c.m.Table().Balancer.Mode; mode != placement.LeadersOnly {
		t.Errorf("an earlier release's cluster: %s", mode)
	}
	set, _ := policy.SetBalancer(BalancerChange{Mode: placement.Paused, MoveRate: 5, ReplaceAfter: time.Hour, Member: 2, LeaderRate: 7})
	c.apply(set)
	c.apply(policy.PinLeader(c.m.Table(), record.TopicPartition{Topic: c.m.Table().Topics["t"].ID}, 3))
	c.sameAfterRestore(snapshotOfOperations)
	table := c.m.Table()
	if p := table.Topics["t"].Partitions[0]; table.Balancer != (placement.Balancer{Mode: placement.Paused, MoveRate: 5,
		ReplaceAfter: time.Hour}) ||
		table.Members[2].LeaderRate != 7 || p.Pin != placement.LeaderPinned || p.Replicas[0].Member != 3 {
		t.Errorf("%+v, %+v", table.Balancer, p)
	}
	set.stored.Version = versionOfDefinitions
	payload, _ := proto.Marshal(proto.Clone(set.stored).(*diskv1.MetadataCommand))
	if _, err := decode(payload); fault.CodeOf(err) != fault.CorruptRecord {
		t.Errorf("a command that hides its version: %v", err)
	}
}

// Goal: after a recovery nothing is given out that the lost nodes may have given, and topics remember their number of replicas.
// Method: one of three survives.
func TestRecover(t *testing.T) {
	c := newCluster(t, 3)
	c.apply(createTopic("t", false, nil, [][]record.MemberID{{1, 2, 3}, {1, 2, 3}}))
	before := c.m.Table()
	c.m.Recover(Recovery{ClusterID: "d", Index: 100, Members: []record.MemberID{2}, Survivor: func(tp record.TopicPartition) Survivor {
		return []Survivor{{Replica: 5, Member: 2, Term: 7}, {Member: 2}}[tp.Partition]
	}})
	c.at = 100
	c.sameAfterRestore(snapshotOfOperations)
	c.join(77)
	table := c.m.Table()
	topic := table.Topics["t"]
	kept, empty := topic.Partitions[0].Replicas, topic.Partitions[1].Replicas
	if len(kept) != 1 || kept[0].ID != 5 || kept[0].RecoveredIn != 7+TermGap || empty[0].ID < idGap || topic.RestoreReplicas != 3 {
		t.Errorf("%+v", topic)
	}
	if newest := table.MembersByID()[1]; len(table.Removed) != 2 || newest.ID < memberGap ||
		table.NextProducer < before.NextProducer+producerGap {
		t.Errorf("%+v", table)
	}
}

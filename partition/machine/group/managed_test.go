package group

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a member that joins a large group disturbs only the partitions that it gets, and has them within one heartbeat interval and
// a little. Method: 100 members on 1,000 partitions, in simulated time, with the intervals that the responses give.
func TestJoinOfLargeGroup(t *testing.T) {
	d := newDesk(t)
	d.table = withTopic(quickTable(), "t", 1000)
	var members []*consumer
	due, revoked := map[*consumer]time.Time{}, 0
	run := func(span time.Duration) {
		for end := d.now.Add(span); d.now.Before(end); d.pass(10 * time.Millisecond) {
			for _, c := range members {
				for !due[c].After(d.now) {
					before, a := setOf(c.Owned), c.beat()
					if revoked += len(before.without(setOf(c.Owned))); before.equal(setOf(c.Owned)) { // a change is acknowledged at once
						due[c] = d.now.Add(a.Interval)
					}
				}
			}
		}
	}
	for i := range 100 {
		members = append(members, d.consumer(fmt.Sprint(i), "t"))
	}
	run(4 * time.Second)
	joiner := d.consumer("new", "t")
	members, revoked = append(members, joiner), 0
	run(1200 * time.Millisecond)
	if got := len(setOf(joiner.Owned)); got != 9 || revoked != 9 || d.g.Summary().State != Stable {
		t.Errorf("the new member has %d partitions, %d were revoked, and the group is %s", got, revoked, d.g.Summary().State)
	}
}

// Goal: a new coordinator continues without a rebalance or a write. Method: the description before and after.
func TestManagedGroupSurvivesFailover(t *testing.T) {
	d := newManagedDesk(t)
	a, b := d.consumer("a", "t"), d.consumer("b")
	a.Member.Instance, a.Rack, b.Pattern = "one", new("r1"), new("t.*")
	d.settle("t[0 1]|t[2 3]", a, b)
	before := d.described()
	d.hold = true
	d.start().settle("t[0 1]|t[2 3]", a, b)
	after := d.described()
	if before.Journal, after.Journal = nil, nil; !reflect.DeepEqual(before, after) || len(d.held) > 0 {
		t.Errorf("%d appends; before %+v\nafter %+v", len(d.held), before, after)
	}
	stood := d.machine.standings(Standings{MaxGroups: 1, MaxPositions: 9, Table: d.table}).Groups[0]
	if stood.Kind != KindConsumer || stood.Members != 2 || len(stood.Positions) != 4 {
		t.Errorf("lag is computed from %+v", stood)
	}
}

// Goal: a static member restarts without a rebalance, and blocks nobody while it is away. Method: it returns once, and then not.
func TestStaticConsumer(t *testing.T) {
	d := newManagedDesk(t)
	a, again, b := d.consumer("a", "t"), d.consumer("z", "t"), d.consumer("b", "t")
	a.Member.Instance, again.Member.Instance = "one", "one"
	d.settle("t[0 1 2 3]", a)
	epoch := a.Epoch
	d.want(fault.UnreleasedInstanceID, again.MemberHeartbeat)
	a.leave(EpochAway)
	if d.start().settle("t[0 1 2 3]", again); again.Epoch != epoch {
		t.Errorf("the epoch went from %d to %d", epoch, again.Epoch)
	}
	again.Member.Instance = "" // as franz-go does
	again.leave(EpochAway)
	d.settle("t[2 3]", b)
	d.pass(5 * time.Second)
	d.settle("t[0 1 2 3]", b)
	d.wantJournal("silent for its session of 10s")
}

// Goal: members that send heartbeats but do not cooperate are removed. Method: one never revokes, and a classic one never rejoins.
func TestManagedRebalanceTimeouts(t *testing.T) {
	d := newManagedDesk(t)
	a, b := d.consumer("a", "t"), d.consumer("b", "t")
	d.settle("t[0 1 2 3]", a)
	joined := d.want(fault.None, joining("")).Answer.(Joined)
	who := Identity{ID: joined.Member}
	d.want(fault.None, Sync{Who: who, Generation: joined.Generation})
	for range 25 {
		d.ask(a.MemberHeartbeat)
		d.ask(Heartbeat{Who: who, Generation: joined.Generation})
		b.beat()
		d.pass(time.Second)
	}
	d.settle("t[0 1 2 3]", b)
	d.wantJournal("did not revoke 2 partitions")
	d.wantJournal("did not rejoin")
}

// Goal: an offset of a deleted topic never counts for its successor. Method: a commit by name before the member has heard of it.
func TestCommitToRecreatedTopic(t *testing.T) {
	d := newManagedDesk(t)
	a := d.consumer("a", "t")
	d.settle("t[0 1 2 3]", a)
	late := a.commit("t", 0)
	d.table = withTopic(withTopic(d.table, "t", 0), "t", 2)
	d.want(fault.UnknownTopicOrPartition, late)
	d.settle("t[0 1]", a)
	d.want(fault.StaleMemberEpoch, late)
	d.want(fault.None, a.commit("t", 0))
}

// Goal: a rebalance that overtakes a transactional commit fails it only if the partition has moved. Method: the append is held back.
func TestTransactionalCommitDuringHandover(t *testing.T) {
	for partition, want := range map[record.Partition]fault.Code{0: fault.None, 3: fault.StaleMemberEpoch} {
		d := newManagedDesk(t)
		a := d.consumer("a", "t")
		d.settle("t[0 1 2 3]", a)
		in := a.commit("t", partition)
		in.Within, d.hold = &Within{ID: "x", Producer: 1}, true
		req := d.send(in)
		held := d.held[0]
		d.held, d.hold = nil, false
		d.settle("t[0 1]|t[2 3]", a, d.consumer("b", "t"))
		d.step(Appended{held.Token, d.land(held)})
		if err := d.answer(req).Err; fault.CodeOf(err) != want {
			t.Errorf("partition %d: %v, want %s", partition, err, want)
		}
	}
}

// Goal: offsets expire one retention after the last member left, and take the group with them. Method: sweeps by new coordinators.
func TestConsumerGroupExpires(t *testing.T) {
	d := newManagedDesk(t)
	d.set.Retention = 4 * time.Second
	sweep := func(want int) {
		t.Helper()
		aged := d.machine.aged(Aged{BeforeMs: d.now.Add(-d.set.Retention).UnixMilli(), NowMs: d.now.UnixMilli(), Limit: 1})
		if d.start().step(Expire{}); d.described().Positions != want || len(aged) != 1-want {
			t.Fatalf("%d offsets are left, want %d; aged: %q", d.described().Positions, want, aged)
		}
	}
	a := d.consumer("a", "t")
	a.beat()
	d.want(fault.None, a.commit("t", 0))
	d.settle("t[0 1 2 3]", a)
	sweep(1)
	a.leave(EpochLeave)
	d.pass(3 * time.Second)
	sweep(1)
	d.pass(2 * time.Second)
	sweep(0)
	d.wantNoRows()
}

// Goal: a failing log holds up only the members whose state changes. Method: a full disk while a second member joins.
func TestHeartbeatsWhileAppendsFail(t *testing.T) {
	d := newManagedDesk(t)
	a, b := d.consumer("a", "t"), d.consumer("b", "t")
	d.settle("t[0 1 2 3]", a)
	d.failing = fault.DiskFull
	d.settle("t[0 1 2 3]", a)
	d.want(fault.CoordinatorNotAvailable, b.MemberHeartbeat)
	d.failing = nil
	d.pass(time.Second)
	d.start().settle("t[0 1]|t[2 3]", a, b)
}

// Goal: limits reject only the request that exceeds them. Method: bytes, patterns and members, beside a member that keeps working.
func TestManagedLimits(t *testing.T) {
	d := newManagedDesk(t)
	d.set.MaxMembers = maxPatterns + 2
	huge := d.start().consumer("huge", strings.Repeat("x", d.set.MaxBytes))
	d.want(fault.GroupMaxSizeReached, huge.MemberHeartbeat)
	d.wantNoRows()
	a := d.consumer("a", "t")
	a.beat()
	grown := a.MemberHeartbeat
	grown.Topics = huge.Topics
	d.want(fault.GroupMaxSizeReached, grown)
	grown.Topics, grown.NoRoom, a.NoRoom = []string{"t", "u"}, fault.CoordinatorNotAvailable, fault.CoordinatorNotAvailable
	d.want(fault.CoordinatorNotAvailable, grown)
	for i := range maxPatterns + 1 {
		c := d.consumer(fmt.Sprint(i))
		if c.Pattern = new(fmt.Sprint(i)); i == maxPatterns {
			d.want(fault.GroupMaxSizeReached, c.MemberHeartbeat)
			c.Pattern = new("0")
		}
		c.beat()
	}
	d.want(fault.GroupMaxSizeReached, d.consumer("last", "t").MemberHeartbeat)
	d.want(fault.GroupMaxSizeReached, joining(""))
	d.settle("t[0 1 2 3]", a)
	for _, pattern := range []string{"(", "a)|(b", "(?=a)", strings.Repeat("a", maxPatternSize+1), strings.Repeat(".{1000}", 20)} {
		if err := CheckPattern(pattern); fault.CodeOf(err) != fault.InvalidRegularExpression {
			t.Errorf("%.20s: %v", pattern, err)
		}
	}
}

// Goal: a pattern matches whole names of topics that its own subscriber may describe. Method: two members, one without any ACL.
func TestPatterns(t *testing.T) {
	d := newManagedDesk(t)
	d.table = withTopic(withTopic(d.table, "tx", 1), "t0", 1)
	d.table.Topics["t0"].Internal = true
	a, b := d.consumer("a"), d.consumer("b")
	a.Pattern, b.Pattern, b.Principal = new(`t|t\d`), new(`t|t\d`), Principal{"bob", "127.0.0.1"}
	d.settle("t[0 1 2 3]|", a, b)
	d.table = withTopic(d.table, "t1", 2)
	d.start().settle("t[0 1 2 3]t1[0 1]|", a, b)
	a.Pattern = new("t0|tx")
	d.settle("t0[0]tx[0]|", a, b)
	a.leave(EpochLeave)
	d.settle("", b)
	b.leave(EpochLeave)
	d.want(fault.None, Delete{})
	d.wantNoRows()
}

// Goal: members that need their own assignor never share a group with KIP-848 members. Method: each order of arrival.
func TestMigrationIsRejected(t *testing.T) {
	for _, c := range [][2]string{{TypeMillstream, "range"}, {"connect", "default"}, {TypeConsumer, "stream"}, {TypeConsumer, jobProtocol}} {
		d := newManagedDesk(t)
		a, in := d.consumer("a", "t"), joining("", c[1])
		in.ProtocolType = c[0]
		a.beat()
		d.want(fault.InconsistentGroupProtocol, in)
		a.leave(EpochLeave)
		d.want(fault.None, in)
		d.want(fault.GroupIDNotFound, d.consumer("b", "t").MemberHeartbeat)
	}
}

// Goal: a share group's queues exist before they are assigned, and go before the group does. Method: the test completes each change.
func TestShareGroupQueues(t *testing.T) {
	d := newManagedDesk(t)
	complete := func(want string, err error) {
		t.Helper()
		c := d.queues[0]
		if got := fmt.Sprintln(c.Delete, c.Topic, c.From, c.To); len(d.queues) != 1 || got != want+"\n" {
			t.Fatalf("changes %+v, want %s", d.queues, want)
		}
		d.queues = nil
		d.step(QueuesChanged{c.Token, err})
	}
	a, b := d.consumer("a", "t"), d.consumer("b", "t")
	a.Kind, b.Kind = KindShare, KindShare
	a.beat()
	complete("false t 0 4", fault.NotLeader)
	d.settle("|", a, b)
	d.wantJournal("until its queues can be created")
	complete("false t 0 4", nil)
	d.table = withTopic(withTopic(d.table, "t", 5), "u", 1)
	d.start().settle("t[0 1 2 3]|t[0 1 2 3]", a, b)
	complete("false t 4 5", nil)
	d.settle("t[0 1 2 3 4]|t[0 1 2 3 4]", a, b)
	d.want(fault.NonEmptyGroup, AddShareTopics{})
	a.leave(EpochLeave)
	b.leave(EpochLeave)

	d.pass(2 * d.set.Retention)
	d.step(Expire{})
	d.want(fault.InconsistentGroupProtocol, joining(""))
	d.want(fault.GroupIDNotFound, d.consumer("c", "t").MemberHeartbeat)
	d.want(fault.GroupIDNotFound, a.commit("t", 0))
	d.want(fault.None, AddShareTopics{Topics: []string{"u"}})
	req := d.send(DeleteShareTopics{Topics: []string{"u", "missing"}})
	complete("true u 0 1", nil)
	if errs := d.answer(req).Answer.(OffsetsDeleted).Errs; errs[0] != nil || errs[1] == nil {
		t.Errorf("deleting topics: %v", errs)
	}
	for _, err := range []error{fault.NotLeader, nil} {
		req = d.start().send(Delete{})
		a.Epoch = EpochJoin
		d.want(fault.CoordinatorLoadInProgress, a.MemberHeartbeat)
		if complete("true t 0 5", err); fault.CodeOf(d.answer(req).Err) != fault.CodeOf(err) {
			t.Errorf("deleting the group: %v, want %v", d.answer(req).Err, err)
		}
	}
	d.wantNoRows()
}

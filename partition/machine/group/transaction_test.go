package group

import (
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func positionsAt(offset record.Offset) []Position {
	return []Position{{TopicPartition: TopicPartition{"t", 0}, Offset: offset}}
}

// transacting makes a commit of producer 7.
func transacting(who Identity, generation int32, offset record.Offset) CommitOffsets {
	return CommitOffsets{Who: who, Generation: generation, Positions: positionsAt(offset), Within: &Within{ID: "x", Producer: 7}}
}

// Goal: commits in a transaction are fenced as KIP-447 says. Method: a group with a static member; each way to be somebody else;
// then a generation that waits for its assignments.
func TestWhoMayCommitInATransaction(t *testing.T) {
	d := newDesk(t)
	d.want(fault.IllegalGeneration, transacting(Identity{ID: "gone"}, 1, 1))
	j := d.ask(static("i", "")).Answer.(Joined)
	me := Identity{j.Member, "i"}
	d.want(fault.RebalanceInProgress, CommitOffsets{Who: me, Generation: j.Generation, Positions: positionsAt(1)})
	d.want(fault.None, transacting(me, j.Generation, 2))
	d.want(fault.UnknownMember, transacting(Identity{ID: "other"}, j.Generation, 3))
	d.want(fault.FencedInstanceID, transacting(Identity{"other", "i"}, j.Generation, 4))
	d.want(fault.IllegalGeneration, transacting(me, j.Generation+1, 5))
	d.want(fault.IllegalGeneration, transacting(me, NoGeneration, 6))
	if got, unstable := position(d.machine, 0); got != -1 || !unstable {
		t.Errorf("before the marker: %d, unstable %t", got, unstable)
	}
	_ = d.machine.Apply(marker(7, true))
	if got, unstable := position(d.machine, 0); got != 2 || unstable {
		t.Errorf("after the marker: %d, unstable %t", got, unstable)
	}
	d.want(fault.None, transacting(Identity{}, NoGeneration, 7))
}

// Goal: a member whose offsets reach the log after the next generation is rejected: their new owner may have read them already.
// Method: hold the append while a second member joins and both get their assignments; the control has no rebalance.
func TestCommitThatAGenerationHasPassed(t *testing.T) {
	for rebalance, want := range map[bool]fault.Code{false: fault.None, true: fault.IllegalGeneration} {
		d := newDesk(t)
		j := d.form(1)[0]
		d.hold = true
		req := d.send(transacting(Identity{ID: j.Member}, j.Generation, 5))
		held := d.held[0]
		d.hold, d.held = false, nil
		if rebalance {
			second := d.send(joining(""))
			d.send(joining(j.Member))
			d.sync([]Joined{d.joinedAs(j.Member), d.answer(second).Answer.(Joined)})
		}
		d.step(Appended{held.Token, d.land(held)})
		if err := d.answer(req).Err; fault.CodeOf(err) != want || held.Within == nil {
			t.Errorf("rebalance %t: %v, within %v", rebalance, err, held.Within)
		}
	}
}

// Goal: what rejects a commit in a transaction costs only its sender, and makes no group. Method: errors that end the coordinator
// after a plain commit.
func TestRefusedTransactionKeepsTheCoordinator(t *testing.T) {
	for _, code := range []fault.Code{fault.NotLeader, fault.LeaderNotAvailable, fault.Closing} {
		d := newDesk(t)
		d.hold = true
		req := d.send(transacting(Identity{}, NoGeneration, 5))
		e := d.step(Appended{d.held[0].Token, fault.New(code, "no")})
		if e.Stop != nil || !e.Idle || fault.CodeOf(d.answer(req).Err) != code || d.g.exists() {
			t.Errorf("%s: %+v", code, e)
		}
		d.send(CommitOffsets{Generation: NoGeneration, Positions: positionsAt(5)})
		if d.step(Appended{d.held[1].Token, fault.New(code, "no")}).Stop == nil {
			t.Errorf("%s: the control goes on", code)
		}
	}
}

// Goal: what is deleted does not come back when an open transaction commits. Method: each way to delete, by the coordinator that
// took the commit and by the next one.
func TestDeletionsTakeStagedPositions(t *testing.T) {
	for _, deletes := range []Request{
		Delete{}, DeleteOffsets{Partitions: []TopicPartition{{"t", 0}}}, ForgetTopics{Topics: []string{"t"}, BeforeMs: 1 << 62},
	} {
		for _, anew := range []bool{false, true} {
			d := newDesk(t)
			d.want(fault.None, transacting(Identity{}, NoGeneration, 5))
			if read := d.machine.Query(TopicsRead{}).(map[string][]string); len(read["t"]) != 1 {
				t.Errorf("topics that are read: %v", read)
			}
			if anew {
				d.start()
			}
			d.send(deletes)
			_ = d.machine.Apply(marker(7, true))
			if got := d.machine.Query(List{}).([]Listed); len(got) > 0 {
				t.Errorf("%T, anew %t: %+v", deletes, anew, got)
			}
		}
	}
}

// Goal: an offset does not expire while a transaction is about to move it; its neighbour does. Method: two old offsets, one with
// a new row in a transaction that stays open beyond the retention.
func TestStagedPositionsDoNotExpire(t *testing.T) {
	d := newDesk(t)
	sweep := func() {
		q := Aged{BeforeMs: d.now.Add(-d.set.Retention).UnixMilli(), NowMs: d.now.UnixMilli(), Limit: 1}
		if slices.Contains(d.machine.Query(q).([]string), "g") {
			d.start().send(Expire{})
		}
	}
	both := append(positionsAt(1), Position{TopicPartition: TopicPartition{"t", 1}, Offset: 1})
	d.want(fault.None, CommitOffsets{Generation: NoGeneration, Positions: both})
	d.pass(d.set.Retention + time.Second)
	d.want(fault.None, transacting(Identity{}, NoGeneration, 2))
	for range 2 {
		sweep()
		if got := d.machine.Query(Question{Group: "g", Stable: true}).(Answer); len(got) != 1 || !got[0].Unstable {
			t.Fatalf("%+v", got)
		}
		d.pass(d.set.Retention + time.Second)
	}
	_ = d.machine.Apply(marker(7, false))
	sweep()
	if got := d.machine.Query(List{}).([]Listed); len(got) > 0 {
		t.Errorf("after the abort: %+v", got)
	}
}

package group

import (
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a copied offset replaces only a copied one, also while the other commit is on its way to the log and under the next
// coordinator. Method: commits with and without CopiedEpoch, and a deletion of the group as the way out.
func TestCopiedOffsetsYieldToOwnOnes(t *testing.T) {
	copying := func(serial int64) CommitOffsets {
		c := committing(Joined{Generation: NoGeneration}, serial)
		c.Positions[0].LeaderEpoch = CopiedEpoch
		return c
	}
	d := newDesk(t)
	d.want(fault.None, copying(5))
	d.start().want(fault.None, copying(3))

	d.hold = true
	d.send(committing(Joined{Generation: NoGeneration}, 9))
	d.want(fault.IllegalGeneration, copying(6))
	d.hold = false
	d.step(Tick{})
	d.start().want(fault.IllegalGeneration, copying(6))
	if rows := d.machine.Query(Question{Group: "g"}).(Answer); len(rows) != 1 || rows[0].LeaderEpoch == CopiedEpoch {
		t.Errorf("the group has %+v, not its own offset", rows)
	}

	other := copying(6)
	other.Positions[0].Partition++
	d.want(fault.None, other)
	d.want(fault.None, Delete{})
	d.want(fault.None, copying(6))
}

// Goal: a recovery that rewinds a group does not make its mirror take it for one in use. Method: a copied offset and an ordinary one.
func TestRewoundStaysCopied(t *testing.T) {
	for epoch, want := range map[record.Epoch]record.Epoch{CopiedEpoch: CopiedEpoch, 7: record.NoEpoch} {
		if got := (Position{Offset: 9, LeaderEpoch: epoch}).Rewound(4); got != (Position{Offset: 4, LeaderEpoch: want}) {
			t.Errorf("from epoch %d: %+v", epoch, got)
		}
	}
}

// Goal: the summary vouches for a group's offsets only while members have committed all that are not copied. Method: each history precedes
// a member's commit.
func TestOnlyMembersCommit(t *testing.T) {
	alone := committing(Joined{Generation: NoGeneration}, 1)
	copying := committing(Joined{Generation: NoGeneration}, 1)
	copying.Positions[0].LeaderEpoch = CopiedEpoch
	for name, c := range map[string]struct {
		before func(*desk)
		want   bool
	}{
		"a copy":                       {func(d *desk) { d.want(fault.None, copying) }, true},
		"a copy and a restart":         {func(d *desk) { d.want(fault.None, copying); d.start() }, true},
		"a commit without membership":  {func(d *desk) { d.want(fault.None, copying); d.want(fault.None, alone) }, false},
		"such a commit and a restart":  {func(d *desk) { d.want(fault.None, alone); d.start() }, false},
		"such a commit and a deletion": {func(d *desk) { d.want(fault.None, alone); d.want(fault.None, Delete{}) }, true},
	} {
		d := newDesk(t)
		c.before(d)
		member := d.form(1)[0]
		if d.g.Summary().OnlyMembersCommit {
			t.Errorf("%s: joining counts as a commit", name)
		}
		if d.want(fault.None, committing(member, 2)); d.g.Summary().OnlyMembersCommit != c.want {
			t.Errorf("%s: OnlyMembersCommit is %t", name, !c.want)
		}
	}
}

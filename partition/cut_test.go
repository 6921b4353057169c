package partition_test

import (
	"errors"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var cutTime = time.UnixMilli(1)

func askCut(r *partition.Replica, question any) partition.Effects {
	return r.Step(cutTime, partition.Query{Req: 9, Question: question})
}

// Goal: a cut has what was in flight when it began and nothing later, and loses no append. Method: one append on its way to the
// disk, one gathered after it, and one during the hold.
func TestCutHoldsAppends(t *testing.T) {
	r := lead(t, partition.Config{})
	add := func() partition.Effects {
		a, _ := appendOf(t, 10)
		return r.Step(cutTime, a)
	}
	inFlight := add()
	add()
	askCut(r, partition.BeginCut{ID: 1})
	add()
	if early := askCut(r, partition.TakeCut{ID: 1}).Replies; len(early) > 0 {
		t.Fatalf("a cut before its entries are durable: %+v", early)
	}
	replies, end := persistAll(r, inFlight), record.Offset(-1)
	for _, p := range replies {
		if cut, ok := p.Answer.(*partition.Cut); ok {
			end = cut.View.HighWatermark
		}
	}
	if end != 2 || len(replies) != 4 {
		t.Errorf("the cut ends at %d, with the replies %+v", end, replies)
	}
}

// Goal: a hold ends by itself, and its cut then fails. Method: no TakeCut until the replica's timer.
func TestCutHoldExpires(t *testing.T) {
	r := lead(t, partition.Config{})
	askCut(r, partition.BeginCut{ID: 1})
	a, _ := appendOf(t, 10)
	held := r.Step(cutTime, a)
	if len(held.Persist) > 0 || !held.Wake.Equal(cutTime.Add(partition.MaxCutHold)) {
		t.Fatalf("during the hold: %+v", held)
	}
	if after := r.Step(held.Wake, partition.Tick{}); len(after.Persist) == 0 || after.View.Pinned {
		t.Errorf("after the hold: %+v", after)
	}
	for _, question := range []any{partition.TakeCut{ID: 1}, partition.CheckCut{ID: 1}, partition.EndCut{ID: 1}} {
		if err := r.Step(held.Wake, partition.Query{Question: question}).Replies[0].Err; !errors.Is(err, fault.ConditionFailed) {
			t.Errorf("%T: %v", question, err)
		}
	}
}

// Goal: a pin keeps deleted records in the store, and only until it ends. Method: the offset from which the replica asks to keep.
func TestCutPinsTheLog(t *testing.T) {
	for pinned, want := range map[bool]record.Offset{true: 0, false: 1} {
		r := lead(t, partition.Config{})
		a, _ := appendOf(t, 10)
		persistAll(r, r.Step(cutTime, a))
		askCut(r, partition.BeginCut{ID: 1})
		if askCut(r, partition.TakeCut{ID: 1}); !pinned {
			askCut(r, partition.EndCut{ID: 1})
		}
		trim := r.Step(cutTime, partition.Trim{To: 1})
		if e := r.Step(cutTime, partition.Persisted{Token: trim.Persist[0].Token}); e.View.LogStart != 1 || e.Spans.From != want {
			t.Errorf("pinned %t: the log starts at %d, and is kept from %d", pinned, e.View.LogStart, e.Spans.From)
		}
	}
}

package group

import (
	"maps"
	"testing"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/machine/group"
)

// Goal: a roster knows which groups are active and what they hold, and late news of a former coordinator change nothing. Method:
// a table of messages, and the list and the sum after each.
func TestRoster(t *testing.T) {
	system := actors.New(actors.Options{OnUnknown: func(_ actors.Identity, m any) { t.Errorf("unknown %T", m) }})
	defer system.Close()
	held := -1
	system.Register(Roster(func(bytes int) { held = bytes }, supervise.Task()))
	ref, err := system.Activate(RosterKind, "member", 1)
	if err != nil {
		t.Fatal(err)
	}
	is := func(members, bytes int) group.Summary {
		return group.Summary{State: group.Stable, Members: members, Bytes: bytes}
	}
	for i, c := range []struct {
		tell  any
		list  map[string]group.Summary
		bytes int
	}{
		{Ended{"a", 1}, map[string]group.Summary{}, 0},
		{Changed{"a", 1, is(1, 10)}, map[string]group.Summary{"a": is(1, 10)}, 10},
		{Changed{"b", 7, is(2, 5)}, map[string]group.Summary{"a": is(1, 10), "b": is(2, 5)}, 15},
		{Changed{"a", 1, is(3, 30)}, map[string]group.Summary{"a": is(3, 30), "b": is(2, 5)}, 35},
		{Changed{"a", 2, is(1, 1)}, map[string]group.Summary{"a": is(1, 1), "b": is(2, 5)}, 6},
		{Ended{"a", 1}, map[string]group.Summary{"a": is(1, 1), "b": is(2, 5)}, 6},
		{Changed{"a", 1, is(9, 9)}, map[string]group.Summary{"a": is(1, 1), "b": is(2, 5)}, 6},
		{Ended{"b", 7}, map[string]group.Summary{"a": is(1, 1)}, 1},
		{Ended{"a", 2}, map[string]group.Summary{}, 0},
	} {
		ref.Tell(c.tell)
		answer := make(chan any, 1)
		ref.Ask(time.Now().Add(time.Minute), List{}, func(list any, err error) {
			if err != nil {
				t.Error(err)
			}
			answer <- list
		})
		list, _ := (<-answer).(map[string]group.Summary)
		if !maps.Equal(list, c.list) || held != c.bytes {
			t.Errorf("%d: after %+v: %v, %d bytes", i, c.tell, list, held)
		}
	}
}

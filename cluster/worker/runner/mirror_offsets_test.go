//go:build node || integration

package runner_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a mirror sees the source offsets that others store, and a map that it got never changes. Method: they are set twice, deleted with
// their topic, and set again.
func TestMirrorOffsetsFollowTheTopic(t *testing.T) {
	w := newWorld(t, 1)
	outside := runner.Attempt{Port: member, Plugin: w.script(0, 0).plugin(), Task: connect.Task{Connector: w.name}}
	offsets := runner.MirrorCluster(outside).(mirror.Provider).MirrorTarget().Offsets
	set := func(where, note string) {
		w.must(runner.AlterPositions(t.Context(), outside, runner.Positions{Source: []connect.Position{{Where: where, Note: note}}}))
	}
	want := func(count int, noteOfA string) map[string]connect.Position {
		t.Helper()
		got, err := offsets.Stored(t.Context())
		if err != nil || len(got) != count || got["a"].Note != noteOfA {
			t.Fatalf("the offsets are %v, with %v", got, err)
		}
		return got
	}
	want(0, "")
	set("a", "1")
	set("b", "1")
	earlier := want(2, "1")
	want(2, "1")
	set("a", "2")
	if want(2, "2"); earlier["a"].Note != "1" {
		t.Errorf("an earlier result has become %v", earlier)
	}
	w.must(runner.DeletePositions(t.Context(), outside))
	set("a", "3")
	want(1, "3")
}

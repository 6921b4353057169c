package mirrorstatus

import (
	"fmt"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: each kind of loss is named, also after a promotion, and the warnings are bounded. Method: checkpoints of a few topics, and of
// many. The controls are a topic without losses, and the checkpoint of an earlier topic of the same name.
func TestLossWarnings(t *testing.T) {
	stored := map[string]connect.Position{}
	store := func(topic mirror.Topic, n int, c mirror.Checkpoint) {
		c.TopicID = topic.ID.String()
		stored[mirror.CheckpointName(topic.Partition(n))] = connect.Position{Note: c.Note()}
	}
	a, b, whole, earlier := promoted("a", 2, false), mirrored("b", 1), mirrored("c", 1), mirrored("d", 1)
	earlier.ID = record.TopicID{1}
	stop := mirror.Stop{Cause: "recreated", Reason: "it was created again"}
	store(a, 0, mirror.Checkpoint{Missed: 3, Stop: stop})
	store(a, 1, mirror.Checkpoint{Missed: 4})
	store(b, 0, mirror.Checkpoint{Tombstones: true, UnprovenTo: 5, UnprovenMs: 1, SourceStart: 7, Stop: stop})
	store(whole, 0, mirror.Checkpoint{End: 9, UnprovenTo: 5, SourceStart: 5})
	store(earlier, 0, mirror.Checkpoint{Missed: 1})
	if got, want := LossWarnings(stored, []mirror.Topic{a, b, whole, mirrored("d", 1)}), []string{
		"topic a lacks 7 offsets that the source had deleted before the copy",
		"topic b may lack tombstones, so keys that were deleted in the source may remain here",
		"topic b may have records of another log, if the source recreated or truncated it during a break",
		"the copy of topic b had stopped: it was created again",
	}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}

	var many []mirror.Topic
	for n := range maxOfKind + 2 {
		many = append(many, promoted(fmt.Sprint("t", n), 1, false))
		store(many[n], 0, mirror.Checkpoint{Missed: 5})
	}
	if got := LossWarnings(stored, many); len(got) != maxOfKind+1 || got[maxOfKind] != "and losses in 2 more topics, with 10 offsets missed" {
		t.Errorf("%d warnings, the last %q", len(got), got[len(got)-1])
	}
}

// Goal: a promoted topic keeps its count of missed offsets, which is no problem any more. Method: a status with that count.
func TestMissedOutlastsPromotion(t *testing.T) {
	a := promoted("a", 1, false)
	s := Sum(Input{Now: now, Topics: []mirror.Topic{a}, Tasks: []Task{running()}, Missed: map[record.TopicID]int64{a.ID: 7}})
	if s.Missed != 7 || s.Topics[0].Missed != 7 || !s.Healthy {
		t.Errorf("%+v", s)
	}
}

// Goal: a task's own status warns of topics that are not copied until a user acts, and the mirror's status does not repeat that.
// Method: a report with each kind of topic. The control has only a topic that waits for a moment.
func TestUncopiedWarning(t *testing.T) {
	exists := func(topic string) bool { return topic != "denied" }
	waits := row("b", 1, waiting, 0, because("a leader changes"))
	if got := running(waits).Report.Warnings("old", exists); got != nil {
		t.Errorf("the control: %q", got)
	}
	task := running(row("a", 1, stopped, 0), row("a", 1, stopped, 0), waits, row("denied", 1, waiting, 0, unchecked))
	task.Warnings = task.Report.Warnings("old", exists)
	if want := "topics a, denied: not copied; `millstream mirror status old` says why"; !slices.Equal(task.Warnings, []string{want}) {
		t.Errorf("got %q", task.Warnings)
	}
	s := Sum(Input{Name: "old", Now: now, Topics: aAndB, Tasks: []Task{task}})
	if slices.ContainsFunc(s.Problems, func(p mirror.Problem) bool { return p.Kind == mirror.ProblemWarning }) {
		t.Errorf("the problems: %v", s.Problems)
	}
}

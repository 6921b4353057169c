package task_test

import (
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// storedTopicNote is commit metadata as it is stored, for the cluster "east" and the topic id 1, 0, 0, ….
const storedTopicNote = " topic=37d3e62a/01000000000000000000000000000000"

// Goal: an offset without a topic id gets one at once, and only once. Method: a start at the offset of an earlier release, then at the new.
func TestTopicIDIsCommitted(t *testing.T) {
	at := task.Position{Topic: "in", Committed: 42, End: 42, ClusterID: "east", TopicID: record.TopicID{1}}
	e := newHarness(t, build(t, copying()), nil).beginAt(at)
	if e.Commit == nil || e.Commit.Offsets[0].Next != 42 || e.Commit.Offsets[0].Note != storedTopicNote {
		t.Fatalf("commit %+v", e.Commit)
	}
	at.Note = storedTopicNote
	if e = newHarness(t, build(t, copying()), nil).beginAt(at); e.Commit != nil || e.Fetch[0].From != 42 {
		t.Errorf("with the id: %+v", e)
	}
}

// Goal: only another topic of the same cluster counts, so that an offset that a mirror has moved stays. Method: a table.
func TestOfOtherTopic(t *testing.T) {
	for _, c := range []struct {
		note, cluster string
		id            record.TopicID
		want          bool
	}{
		{storedTopicNote, "east", record.TopicID{2}, true},
		{"stream-time=5@" + storedTopicNote + " skip=1-2", "east", record.TopicID{2}, true},
		{"stream-time=5@" + storedTopicNote + " skip=1-2", "east", record.TopicID{1}, false},
		{storedTopicNote, "west", record.TopicID{2}, false},
		{storedTopicNote, "east", record.TopicID{}, false},
		{"stream-time=5", "east", record.TopicID{2}, false},
	} {
		if got := task.OfOtherTopic(c.note, c.cluster, c.id); got != c.want {
			t.Errorf("%+v gives %t", c, got)
		}
	}
}

// Goal: a task starts over in a recreated input, without the old topic's skips, and commits that before it reads. Method: the flag.
func TestStartInRecreatedInput(t *testing.T) {
	h := newHarness(t, build(t, copying()), nil)
	id := record.TopicID{2}
	e := h.beginAt(task.Position{
		Topic: "in", Committed: 42, Note: storedTopicNote + " skip=43-44", End: 50, ClusterID: "east", TopicID: id, Recreated: true,
	})
	if len(e.Fetch) > 0 || e.Commit == nil {
		t.Fatalf("effects %+v", e)
	}
	if o := e.Commit.Offsets[0]; o.Next != 0 || task.OfOtherTopic(o.Note, "east", id) || task.Skips(o.Note) != nil {
		t.Errorf("commit %+v", o)
	}
	if e = h.step(task.Committed{}); len(e.Fetch) != 1 || e.Fetch[0].From != 0 || e.Fetch[0].TopicID != id {
		t.Errorf("after the commit: %+v", e)
	}
}

package stored

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a mirror's checkpoint keeps its meaning. Method: read one that has every field, and write it again.
func TestStoredMirrorCheckpoint(t *testing.T) {
	note, p := fileLines(t, "testdata/mirror-checkpoint-1.txt")[0], mirror.Partition{Topic: "t", ID: record.TopicID{1}, Number: 3}
	want := mirror.Checkpoint{
		TopicID: p.ID.String(), End: 10, SourceStart: 4, SourceStable: 11, SourceEnd: 12, CheckedMs: 9000, BeganMs: 1000, CompleteMs: 7000,
		OldestMs: 8000, Epoch: 3, EpochEnd: 9, Missed: 2, MissedMs: 5000, SkippedTo: 5, Tombstones: true, UnprovenTo: 6, UnprovenMs: 6000,
		Stop: mirror.Stop{Cause: "diverged", Offset: 7, Reason: "why"},
	}
	got, ok := mirror.StoredCheckpoint(map[string]connect.Position{"copy/t/3": {Note: note}}, p)
	if !ok || got != want || want.Note() != note {
		t.Errorf("it is read as %+v, and written as %s", got, want.Note())
	}
}

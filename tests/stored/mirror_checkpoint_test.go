package stored

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a mirror's checkpoint keeps its meaning. Method: read one without drops and one that has every field, and write them again.
// The file's last line is the sample of a NATS stream, which TestStoredSample of its connector reads.
func TestStoredMirrorCheckpoint(t *testing.T) {
	notes, p := fileLines(t, "testdata/mirror-checkpoint-1.txt"), mirror.Partition{Topic: "t", ID: record.TopicID{1}, Number: 3}
	want := mirror.Checkpoint{
		TopicID: p.ID.String(), End: 10, SourceStart: 4, SourceStable: 11, SourceEnd: 12, CheckedMs: 9000, BeganMs: 1000, CompleteMs: 7000,
		OldestMs: 8000, Epoch: 3, EpochEnd: 9, Missed: 2, MissedMs: 5000, SkippedTo: 5, Tombstones: true, UnprovenTo: 6, UnprovenMs: 6000,
		Stop: mirror.Stop{Cause: "diverged", Offset: 7, Reason: "why"},
	}
	for i, drops := range []mirror.Drops{{}, {AtMost: 3, Cause: "max_age"}} {
		want.Drops = drops
		got, ok := mirror.StoredCheckpoint(map[string]connect.Position{"copy/t/3": {Note: notes[i]}}, p)
		if !ok || got != want || want.Note() != notes[i] {
			t.Errorf("it is read as %+v, and written as %s", got, want.Note())
		}
	}
}

package mirror

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

var checkpointed = Topic{Name: "t", ID: record.TopicID{1}, Partitions: 5, Origin: Origin{Mirror: "old"}}

func checkpointPositions(notes ...string) map[string]connect.Position {
	stored := map[string]connect.Position{}
	for n, note := range notes {
		stored[CheckpointName(checkpointed.Partition(n))] = connect.Position{Note: note}
	}
	return stored
}

// Goal: stored checkpoints keep their meaning. Method: notes as a task writes them, one of them of an earlier topic of that name.
func TestLastKnown(t *testing.T) {
	const id = `{"topic_id":"01000000000000000000000000000000",`
	stored := checkpointPositions(
		id+`"end":10,"source_start":4,"source_stable":10,"source_end":10,"checked_ms":9000,"missed":2}`,
		id+`"end":3,"source_stable":8,"source_end":8,"checked_ms":8000,"oldest_ms":5000}`,
		id+`"end":1,"stop":{"cause":"deleted","reason":"why"}}`,
		`{"topic_id":"02000000000000000000000000000000","end":1,"source_end":99,"checked_ms":1}`,
	)
	promoted := checkpointed
	promoted.Promotion = &Promotion{}
	want := []TopicProgress{
		{Name: "t", Partitions: 2, State: StateWaiting, Offsets: 14, LagRecords: 5, LagMs: 5000, Checked: time.UnixMilli(8000), Missed: 2},
		{Name: "t", Partitions: 1, State: StateStopped, Reason: "why"},
	}
	if got := LastKnown(stored, []Topic{checkpointed, promoted}, time.UnixMilli(10_000)); !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

// Goal: a stored lag of a stream of NATS is known only if there was one, and its losses stay. Method: a checkpoint of each kind.
func TestLastKnownOfStream(t *testing.T) {
	stream := checkpointed
	stream.Origin.Cluster = FromJetStream
	for end, want := range map[string]TopicProgress{
		"10": {Name: "t", Partitions: 1, State: StateWaiting, Missed: 2},
		"7":  {Name: "t", Partitions: 1, State: StateWaiting, Missed: 2, Offsets: 10, LagRecords: 3, LagMs: 1000, Checked: time.UnixMilli(9000)},
	} {
		stored := checkpointPositions(`{"topic_id":"01000000000000000000000000000000","source_end":10,"checked_ms":9000,"missed":2,"end":` +
			end + "}")
		if got := LastKnown(stored, []Topic{stream}, time.UnixMilli(10_000)); !slices.Equal(got, []TopicProgress{want}) {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
	}
}

// Goal: a checkpoint is read as it was written. Method: random ones.
func TestCheckpointRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	number := func() int64 { return random.Int64N(2) * random.Int64() }
	offset := func() record.Offset { return record.Offset(number()) }
	for range 200 {
		c := Checkpoint{
			checkpointed.ID.String(), offset(), offset(), offset(), offset(), number(), number(), number(), number(),
			record.Epoch(number()), offset(), number(), number(), offset(), Drops{number(), "max_age"}, number() > 0, offset(), number(),
			Stop{"diverged", offset(), "\"<é>\n"},
		}
		if got, ok := StoredCheckpoint(checkpointPositions(c.Note()), checkpointed.Partition(0)); !ok || got != c {
			t.Fatalf("%+v is read as %+v", c, got)
		}
	}
}

// FuzzCheckpoint wants no negative figure from any note.
func FuzzCheckpoint(f *testing.F) {
	f.Add(Checkpoint{TopicID: checkpointed.ID.String(), End: 3, SourceEnd: 9, CheckedMs: 7, Missed: 1}.Note())
	f.Fuzz(func(t *testing.T, note string) {
		for _, p := range LastKnown(checkpointPositions(note), []Topic{checkpointed}, time.UnixMilli(10_000)) {
			if min(p.Offsets, p.LagRecords, p.LagMs, p.Missed) < 0 {
				t.Fatalf("%+v", p)
			}
		}
	})
}

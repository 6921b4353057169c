package stored

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: a stream with a source continues after its last copy, as the same owner. Method: its stored setting and rows, which are at
// sequence 40 of the origin, and the header of a later copy in its log.
func TestStoredSourcePosition(t *testing.T) {
	var sample struct {
		Config, Header string
		Rows           []state.StateRow
	}
	text, err := os.ReadFile("testdata/stream-sources-1.json")
	if err != nil || json.Unmarshal(text, &sample) != nil {
		t.Fatalf("the sample cannot be read: %v", err)
	}
	topic, err := config.Parse(map[string]*string{config.KeyStream: &sample.Config})
	if err != nil {
		t.Fatal(err)
	}
	var b record.Builder
	if err := b.Append(&record.Record{Headers: []record.Header{{Key: nats.HeaderStreamSource, Value: []byte(sample.Header)}}}); err != nil {
		t.Fatal(err)
	}
	copied := record.Batch(b.Frame())
	copied.SetBaseOffset(7)
	now, view := time.Unix(1e9, 0), stream.View{Leads: true, LogStart: 7, LastStable: 8, HighWatermark: 8, End: 8, Term: 3, TermStart: 8}
	core := stream.New(stream.Config{Topic: record.TopicID{0: 3, 15: 4}, Settings: stream.Settings{Stream: topic.Stream}})
	core.Step(now, stream.Tick{})
	core.Step(now, stream.Loaded{Rows: sample.Rows, View: view})
	e := core.Step(now, stream.Fetched{Batches: [][]byte{copied}, View: view}, stream.Request{Req: 1, Body: stream.Describe{}, View: view})
	if len(e.ReadOrigins) != 1 || len(e.Replies) != 1 {
		t.Fatalf("%+v", e)
	}
	if r := e.ReadOrigins[0]; r.Tail.From != 44 || r.Tail.Seen.Term != 5 ||
		r.Origin != (record.TopicID{0: 1, 15: 2}) || r.Source.Owner.Name != "ann" {
		t.Errorf("it reads %+v", r)
	}
	if problem := e.Replies[0].Answer.(stream.Description).Sources[0].Problem; !strings.Contains(problem, "has removed up to 3 ") {
		t.Errorf("it reports %q", problem)
	}
}

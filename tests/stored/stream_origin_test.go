package stored

import (
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: the origin of a mirror still knows which rollups have acted, and what was deleted. Method: its stored setting and rows, for
// rollups that are unknown, ignored and applied at 0, 1 and 2, and a deletion at 3.
func TestStoredOrigin(t *testing.T) {
	rows := []state.StateRow{
		{Key: []byte("ih"), Value: []byte("\x01\x04\x00\x00\x00\x00\x00\x01\x00\x00")},
		{Key: []byte("ir\x00\x00\x00\x00\x00\x00\x00\x00"), Value: []byte("\x01\x00\x03\x01")},
		{Key: []byte("iu"), Value: []byte("\x01\x01\x00\x02\x01")},
		{Key: []byte("r"), Value: []byte("\x01" + `[{"total":1,"end":4,"filter":"d"}]`)},
	}
	topic, err := config.Parse(map[string]*string{config.KeyStream: new(`{"subjects":["*"],"allow_rollup":true,"late_rollups":true}`)})
	if err != nil {
		t.Fatal(err)
	}
	var b record.Builder
	for _, key := range []string{"a", "b", "c", "d"} {
		r := record.Record{Key: []byte(key), Headers: []record.Header{{Key: nats.HeaderRollup, Value: []byte("sub")}}}
		if err := b.Append(&r); err != nil {
			t.Fatal(err)
		}
	}
	now, view := time.Unix(1e9, 0), stream.View{Leads: true, LastStable: 4, HighWatermark: 4, End: 4}
	core := stream.New(stream.Config{Settings: stream.Settings{Stream: topic.Stream}})
	core.Step(now, stream.Tick{})
	core.Step(now, stream.Loaded{Rows: rows, View: view})
	core.Step(now, stream.Fetched{Batches: [][]byte{b.Frame()}, View: view})
	e := core.Step(now, stream.Request{Req: 1, Body: stream.Tail{Limit: 9}, View: view})
	if len(e.Replies) != 1 {
		t.Fatalf("%+v", e)
	}
	a, _ := e.Replies[0].Answer.(stream.Tailed)
	if len(a.Offsets) != 3 || !slices.Equal(a.Unsure, []record.Offset{0}) || !slices.Equal(a.Inert, []record.Offset{1}) || a.Missed != 1 {
		t.Errorf("%+v", e.Replies[0].Answer)
	}
}

package capture

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: the stored last transaction keeps its form, applies only to its own offset, and is nothing to release 0.3.0.
// Method: read a sample beside several offsets of the log, write it again, and read it as the sync state that 0.3.0 takes it for.
func TestStoredLastRead(t *testing.T) {
	text, err := os.ReadFile("../../../tests/stored/testdata/capture-last-read-1.json")
	var stored []connect.Position
	if err != nil || json.Unmarshal(text, &stored) != nil {
		t.Fatalf("%s: %v", text, err)
	}
	row, log := stored[0], stored[1]
	var w lastReadWriter
	load := func(log connect.Position, scope string) *LastRead {
		return w.load(map[string]connect.Position{row.Where: row, whereLog: log}, scope)
	}
	moved, other := log, log
	moved.At[0]++
	other.Note = "4711"
	if load(moved, "shop shop") != nil || load(other, "shop shop") != nil || load(log, "shop theirs") != nil {
		t.Error("it applies to another offset or scope")
	}
	w.queued = load(log, "shop shop")
	row.At[0]++
	if got := w.addTo([]connect.Record{{Position: log}}); len(got) != 2 || got[0].Position != row || got[1].Position != log {
		t.Errorf("got %+v, want %+v", got, row)
	}
	old := progresses{}
	if n, _, known := parseWhere(row.Where); !known || n.Space != "" || !old.readSyncState(n.Table, row) {
		t.Error("release 0.3.0 would reject it")
	}
	for n, p := range old {
		if state, _ := json.Marshal(p.syncState); n.Space != "" || string(state) != "{}" {
			t.Errorf("release 0.3.0 would take it for the state %s of %q", state, n)
		}
	}
}

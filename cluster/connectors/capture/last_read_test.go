package capture

import (
	"context"
	"encoding/json"
	"os"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: the stored last transaction keeps its form, applies only to its own offset, and is nothing to release 0.3.0.
// Method: read a sample beside several offsets of the log, write it again, and read it as the sync state that 0.3.0 takes it for.
func TestStoredLastRead(t *testing.T) {
	checkStoredLastRead(t, "capture-last-read-1.json", "")
	checkStoredLastRead(t, "capture-last-read-2.json", "1798860000.123456")
}

func checkStoredLastRead(t *testing.T, sample, incarnation string) {
	text, err := os.ReadFile("../../../tests/stored/testdata/" + sample)
	var stored []connect.Position
	if err != nil || json.Unmarshal(text, &stored) != nil {
		t.Fatalf("%s: %v", text, err)
	}
	row, log := stored[0], stored[1]
	w := lastReadWriter{incarnation: incarnation}
	load := func(log connect.Position, scope string) *LastRead {
		return w.load(connect.Resume{Positions: map[string]connect.Position{row.Where: row, whereLog: log}}, scope).last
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

// provingDatabase has kept the last stored transaction.
type provingDatabase struct {
	silentDatabase
	incarnation string
}

func (provingDatabase) Scope() string                                          { return "" }
func (d provingDatabase) Incarnation(context.Context) (string, error)          { return d.incarnation, nil }
func (provingDatabase) Verify(context.Context, LastRead, uint64) (bool, error) { return true, nil }

// Goal: what a crash of the node leaves unproven is doubted only if the database has restarted too.
// Method: the last stored transaction is at 7; the offset of the log, or a record in a topic, is ahead of it.
func TestCrashOfBoth(t *testing.T) {
	logAt := func(at uint64) connect.Position { return connect.Position{Where: whereLog, At: connect.Mark{at}} }
	w := lastReadWriter{queued: &LastRead{ID: "a", At: 7, Since: 7}, incarnation: "first"}
	row := w.addTo([]connect.Record{{Position: logAt(7)}})[0].Position
	for _, c := range []struct {
		incarnation     string
		offset, written uint64
		doubted         bool
	}{{"first", 7, 8, false}, {"first", 8, 0, false}, {"second", 7, 7, false}, {"second", 7, 8, true}, {"second", 8, 0, true}} {
		s := newSchedule(t, "t")
		s.db = provingDatabase{incarnation: c.incarnation}
		s.loadLastRead(connect.Resume{
			Positions: map[string]connect.Position{whereLastRead: row, whereLog: logAt(c.offset)}, Written: []connect.Position{logAt(c.written)},
		})
		if _, err := s.verifyLog(t.Context()); err != nil || s.table("t").Doubted != c.doubted {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

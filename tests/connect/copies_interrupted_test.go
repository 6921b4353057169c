//go:build integration

package connect

import (
	"strings"
	"testing"
)

// Goal: a keyless table has each row once after a new snapshot was interrupted between its truncation and its first row.
// Method: give an empty table the offsets of that moment, and insert a row, which is then both in the log and in the next snapshot.
func TestCopiesAfterInterruptedSnapshot(t *testing.T) {
	p := newWorld(t).newPipeline(t, postgres, postgres.database(t))
	p.from.Exec(t, "CREATE TABLE t (n int); ALTER TABLE t REPLICA IDENTITY FULL")
	p.sink = p.sink.with(truncates)
	p.begin()
	const finished, syncState = "table/public/t", "table//public%2Ft"
	name := p.source["name"]
	p.stopAt(name, finished)
	at, note := p.stopAt(name, syncState)
	interrupted := offsetOf(finished, "", "")
	interrupted.Offsets[0].Offset = nil
	interrupted.Offsets = append(interrupted.Offsets, offsetOf(syncState, at, strings.Replace(note, "{", `{"again":true,`, 1)).Offsets...)
	p.setOffset(name, interrupted, "")
	p.from.Exec(t, "INSERT INTO t VALUES (1)")
	p.connect("resume", name)
	p.stopAt(name, finished)
	p.connect("resume", name)
	p.from.Exec(t, "INSERT INTO t VALUES (2)")
	p.awaitEqual("t WHERE n = 2")
	if why := p.differs("t"); why != "" {
		t.Error(why)
	}
}

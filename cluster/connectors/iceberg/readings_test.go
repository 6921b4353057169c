package iceberg

import (
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: after a crash that follows the table's commit, the task can still tell that a reset has begun beyond the table's offset.
func TestFormerEndOutlastsCommit(t *testing.T) {
	w := newWorld(t)
	a := w.start(keyMode, modeUpsert)
	a.deliver(w.record(0, "1", `{"n":1}`))
	w.reading, w.offsets[0] = "b", 5
	clear(w.receipts)
	a = a.restart(keyMode, modeUpsert)
	a.deliver(w.record(0, "2", `{"n":2}`))
	clear(w.receipts)
	if end := a.restart(keyMode, modeUpsert).FormerEnd(connect.Partition{Topic: "orders"}); end != 1 {
		t.Errorf("the former end is %d", end)
	}
}

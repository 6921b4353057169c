package replica

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: only so many replicas catch followers up at a time; one keeps its turn while it reads, and loses it when it leaves or stops
// reading. Method: one replica more than may.
func TestCatchUpsAreBounded(t *testing.T) {
	var c catchUps
	now := time.Now()
	for id := range record.ReplicaID(MaxCatchUps) {
		if !c.enter(id, now) {
			t.Fatalf("replica %d was refused", id)
		}
	}
	if c.enter(100, now) || !c.enter(0, now) {
		t.Error("one too many has a turn, or one has lost its own")
	}
	if c.leave(1); !c.enter(100, now) || c.enter(101, now) {
		t.Error("a turn that was left is not free, or is so twice")
	}
	if !c.enter(101, now.Add(catchUpLasts)) {
		t.Error("turns last for ever")
	}
}

package copier

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
)

// awaitHeld waits until partitions have been held for their groups long enough for the status to say so.
func (w *world) awaitHeld(topic string, n int) {
	w.t.Helper()
	w.awaitCheckpoint(topic, n, func(c mirror.Checkpoint) bool { return c.BeganMs != 0 })
	w.Advance(troubleTime)
	w.awaitState(topic, mirror.StateWaiting, "the groups are copied before")
}

// Goal: the end of a copy stays at the other cluster's start until its groups are copied, also after a restart and in a new partition.
// Method: the test stands for the refresh.
func TestGroupsComeFirst(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	sitetest.Must(t, w.Source.CreateTopic("t", 1, nil))
	w.expire("t", 0, "a b")
	w.write("t", 0, "c")
	starts := NewStarts(w.Env(nil))
	w.createCopies(starts)
	w.start()
	w.awaitHeld("t", 0)
	w.await("the start follows", func() bool { start, end := w.Logs.Range("t", 0); return start == 2 && end == 2 })
	w.stop()
	w.start()
	w.wantOthersGoOn()
	w.wantText("t", 0, "")
	w.refresh(starts)
	w.awaitText("t", 0, "2:c")

	_, err := w.Admin.UpdatePartitions(t.Context(), 2, "t")
	sitetest.Must(t, err)
	w.write("t", 1, "x")
	w.createCopies(starts)
	w.awaitHeld("t", 1)
	w.write("t", 0, "d")
	w.awaitText("t", 0, "2:c 3:d")
	w.wantText("t", 1, "")
	w.refresh(starts)
	w.awaitText("t", 1, "0:x")
	w.awaitNoWarning()
}

// Goal: groups that are not copied hold records back only for a while, and are then a warning. Method: the clock passes that time.
func TestRecordsGoOnWithoutGroups(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	sitetest.Must(t, w.Source.CreateTopic("t", 1, nil))
	w.write("t", 0, "a")
	starts := NewStarts(w.Env(nil))
	w.createCopies(starts)
	w.start()
	w.awaitHeld("t", 0)
	w.Advance(groupsPatience)
	w.awaitText("t", 0, "0:a")
	w.awaitWarning("although their groups are not yet")
	w.refresh(starts)
	w.awaitNoWarning()
}

// Goal: a look for the groups decodes a topic's note once, and not for each partition. Method: the allocations for 5,000 partitions.
func TestGroupsOfALargeTopic(t *testing.T) {
	const partitions = 5000
	note := topicStarts{Offsets: make([]record.Offset, partitions), Grouped: 1}.note()
	lacking := 0
	allocations := testing.AllocsPerRun(1, func() {
		notes := newStartNotes(map[string]connect.Position{"start/t": {Note: note}})
		lacking = 0
		for n := range record.Partition(partitions) {
			if notes.lacksGroups(mirror.Partition{Topic: "t", Number: n}) {
				lacking++
			}
		}
	})
	if lacking != partitions-1 || allocations >= partitions {
		t.Errorf("%d partitions lack their groups, after %v allocations", lacking, allocations)
	}
}

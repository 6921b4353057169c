package task_test

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

type dropWatcher struct{ total task.Drops }

func (w *dropWatcher) Dropped(_ task.ID, total task.Drops) { w.total = total }

func watchDrops(t *testing.T, topo *topology.Topology) (*harness, *dropWatcher) {
	w := &dropWatcher{}
	return newHarness(t, topo, func(c *task.Config) { *c = task.Common{Drops: w}.Into(*c) }), w
}

func wantDrops(t *testing.T, e task.Effects, records int64) (note string) {
	t.Helper()
	if e.Commit == nil || task.ReadDrops(e.Commit.Offsets[0].Note).Records != records {
		t.Fatalf("commit %+v, want %d dropped records", e.Commit, records)
	}
	return e.Commit.Offsets[0].Note
}

// Goal: the count of deleted input is committed although no record follows, later attempts add to it, and it ends after its hour.
// Method: three attempts, each from the commit of the one before.
func TestDropsOutlastAttempts(t *testing.T) {
	topo := build(t, copying())
	trim := func(h *harness, to task.Position) task.Effects {
		h.step(task.Fetched{Topic: "in", Err: fault.New(fault.OffsetOutOfRange, "gone")})
		return h.step(task.Located{Positions: []task.Position{to}})
	}
	h, seen := watchDrops(t, topo)
	h.beginAt(task.Position{Topic: "in", Committed: 10, End: 30})
	note := wantDrops(t, trim(h, task.Position{Topic: "in", Start: 30, End: 30}), 20)
	first := seen.total

	h, seen = watchDrops(t, topo)
	h.now = h.now.Add(task.DropsFor - time.Second)
	e := h.beginAt(task.Position{Topic: "in", Committed: 30, Note: note, Start: 30, End: 35})
	if seen.total != first || first.Detail() != "offsets 10 to 29 of in/0" || e.Commit != nil {
		t.Fatalf("the count was %+v, and is %+v; commit %+v", first, seen.total, e.Commit)
	}
	wantDrops(t, trim(h, task.Position{Topic: "in", Start: 35, End: 35}), 25)

	h, seen = watchDrops(t, topo)
	h.now = h.now.Add(task.DropsFor)
	if h.beginAt(task.Position{Topic: "in", Committed: 30, Note: note, Start: 30, End: 35}); seen.total.Records != 0 {
		t.Errorf("after an hour: %+v", seen.total)
	}
}

// Goal: a commit counts exactly the drops before its offset, and stores no error text. Method: an output is rejected after its
// snapshot, and so is that of a later record.
func TestDropsBelongToTheirCommit(t *testing.T) {
	h, seen := watchDrops(t, build(t, copying(topology.OnError(topology.Skip.Always))))
	h.begin()
	first := h.open(h.fetched(0, "a"), 1)
	h.fetched(1, "b")
	e := h.step(task.Sent{Seq: first[0].Seq, Err: tooLarge})
	wantCommit(t, e, 1)
	if note := wantDrops(t, e, 1); strings.Contains(note, "large") || !strings.Contains(seen.total.Detail(), "too large") {
		t.Errorf("metadata %q, detail %q", note, seen.total.Detail())
	}
	h.step(task.Sent{Seq: e.Send[0].Seq, Err: tooLarge})
	h.step(task.Committed{})
	e = h.after(time.Second, task.Tick{})
	wantCommit(t, e, 2)
	wantDrops(t, e, 2)
}

package task_test

import (
	"encoding/hex"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/mem"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// Goal: rows that are ahead of their mark are replayed, or wiped if the changelog has lost them. Method: a crash after a second commit.
func TestRowsAheadOfTheMark(t *testing.T) {
	for _, isLost := range []bool{false, true} {
		w := newStateWorld(t, nil, keeping)
		w.faulty.checkpoints = func() bool { return false }
		w.put("numbers", "k", 10, 5)
		w.start()
		w.advance(time.Second)
		changelog := w.log("app-highest-changelog")
		atMark, want := *changelog, int64(9)
		w.put("numbers", "k", 20, want)
		w.step(task.Fetched{Topic: "numbers", Batches: [][]byte{w.log("numbers").batches[1]}})
		if w.advance(time.Second); isLost {
			*changelog, want = atMark, 5
		}
		w.checkMarkSample()
		w.start()
		w.advance(time.Second)
		if w.want(want, 2); (len(w.seen.wiped) > 0) != isLost {
			t.Errorf("lost: %t, wiped: %q", isLost, w.seen.wiped)
		}
	}
}

// checkMarkSample ends the attempt, and compares its mark with the one that 0.4.0 has left at this point.
func (w *stateWorld) checkMarkSample() {
	_ = w.core.Close()
	db, openErr := w.states.Open("app/0_0")
	sample, readErr := os.ReadFile("../../tests/stored/testdata/task-mark-2.hex")
	if err := errors.Join(openErr, readErr); err != nil {
		w.t.Fatal(err)
	}
	defer func() { _ = db.Close() }()
	if got := hex.EncodeToString(db.Mark()); got+"\n" != string(sample) {
		w.t.Errorf("the mark is %s", got)
	}
}

// Goal: no earlier mark undoes a rewind. Method: the input loses two records, and has three others when the task starts again.
func TestRewindIsCheckpointed(t *testing.T) {
	w := newStateWorld(t, nil, keeping)
	w.faulty.checkpoints = func() bool { return false }
	w.put("numbers", "k", 10, 1, 2)
	w.start()
	w.advance(time.Second)
	*w.log("numbers") = partLog{}
	w.step(task.Fetched{Topic: "numbers", Err: &task.TruncationError{}})
	w.advance(time.Second)
	w.put("numbers", "k", 20, 9, 3, 4)
	w.crash()
	w.advance(time.Second)
	w.want(9, 5)
}

// Goal: open windows survive a crash, also if retention has emptied their changelog, and then a move. The status names their
// loss if the move comes first. Method: two commits before that.
func TestWindowsNeedNoReplay(t *testing.T) {
	var drops dropWatcher
	w := newStateWorld(t, nil, func(b *topology.Builder) {
		hours := topology.WindowKV("hours", serde.String, serde.Int64)
		topology.CountWindowed(topology.From(b, numbers).GroupByKey(), topology.Tumbling(time.Hour), hours)
	})
	w.tune = func(c *task.Config) { *c = task.Common{Drops: &drops, ChangelogsExpire: true}.Into(*c) }
	w.faulty.checkpoints = func() bool { return false }
	w.put("numbers", "a", 10, 1)
	w.start()
	w.advance(time.Second)
	w.put("numbers", "b", 20, 1)
	w.step(task.Fetched{Topic: "numbers", Batches: [][]byte{w.log("numbers").batches[1]}})
	w.advance(time.Second)
	changelog := w.log("app-hours-changelog")
	changelog.start = changelog.end
	w.crash()
	if w.advance(time.Second); len(w.seen.wiped) > 0 || len(w.kept("hours")) < 2 {
		t.Errorf("wiped: %q, rows: %q", w.seen.wiped, w.kept("hours"))
	}
	move := func() {
		w.states = mem.NewStates()
		w.faulty.States = w.states
		w.crash()
		w.advance(time.Second)
	}
	if move(); len(w.kept("hours")) < 2 || drops.total.Records > 0 {
		t.Errorf("after a move, the rows are %q, and the status has %+v", w.kept("hours"), drops.total)
	}
	changelog.start, changelog.batches = changelog.end, nil
	if move(); drops.total.Reason != "changelog deleted by retention" {
		t.Errorf("the status has %+v", drops.total)
	}
}

// Goal: rows outlive a crash if their changelog was known to lack its beginning, and the status names that lack. Method: its first
// record is deleted before the attempt or not, and all but the last before the crash.
func TestChangelogWithoutItsBeginning(t *testing.T) {
	for _, isKnown := range []bool{true, false} {
		var drops dropWatcher
		w := newStateWorld(t, nil, keeping)
		w.tune = func(c *task.Config) { *c = task.Common{Drops: &drops}.Into(*c) }
		w.faulty.checkpoints = func() bool { return false }
		run := func(number int64) {
			w.put("numbers", "k", 10*number, number)
			w.crash()
			w.advance(time.Second)
		}
		w.start()
		run(1)
		changelog := w.log("app-highest-changelog")
		if isKnown {
			changelog.start = 1
		}
		run(2)
		for _, number := range []int64{3, 4} { // a start would be a checkpoint
			w.put("numbers", "k", 10*number, number)
			w.step(task.Fetched{Topic: "numbers", Batches: [][]byte{w.log("numbers").batches[number-1]}})
			w.advance(time.Second)
		}
		changelog.start = changelog.end - 2 // the last row and its marker
		run(5)
		isWiped, isReported := len(w.seen.wiped) > 0, drops.total.Reason == "changelog deleted by retention"
		if isWiped == isKnown || !isReported {
			t.Errorf("known: %t, wiped: %q, and the status has %+v", isKnown, w.seen.wiped, drops.total)
		}
	}
}

// Goal: a task commits once a second while it is far behind, and otherwise or on request as usual. Method: the time of its second commit.
func TestCommitsWhileCatchingUp(t *testing.T) {
	for end, want := range map[record.Offset]time.Duration{100: task.DefaultCommitInterval, 1_000_000: time.Second} {
		h := newHarness(t, build(t, func(b *topology.Builder) { topology.From(b, in).ForEach(func(_, _ string) {}) }), nil)
		h.beginAt(task.Position{Topic: "in", Committed: task.NotCommitted, End: end})
		h.now = h.now.Add(time.Minute)
		wantCommit(t, h.fetched(0, "a"), 1)
		h.step(task.Committed{})
		if wake := h.fetched(1, "b").Wake; wake.Sub(h.now) != want {
			t.Errorf("with a lag of %d, it commits after %s", end, wake.Sub(h.now))
		}
		wantCommit(t, h.after(want, task.Tick{}), 2)
		h.step(task.Committed{})
		h.fetched(2, "c")
		wantCommit(t, h.step(task.Flush{}), 3)
	}
}

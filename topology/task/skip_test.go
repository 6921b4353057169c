package task_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// asNumbers reads "in" as int64, which no record of these tests is.
func asNumbers(b *topology.Builder) {
	topology.From(b, topology.NewTopic[string, int64]("in", nil, nil)).To(topology.NewTopic[string, int64]("out", nil, nil))
}

func skip(from, to record.Offset) task.Skip {
	return task.Skip{Topic: "in", Span: task.Span{From: from, To: to}}
}

// Goal: a record that is to be passed goes to the dead-letter topic instead of the operators, and the position after it
// is committed when it is there. The request is noted with the position until then, also by a task that has nothing else
// to commit. Method: a record that cannot be decoded, told before it is fetched.
func TestSkip(t *testing.T) {
	h := newHarness(t, build(t, asNumbers), nil)
	h.begin()
	e := h.step(skip(0, 1))
	wantCommit(t, e, 0)
	note := e.Commit.Offsets[0].Note
	if got := task.Skips(note); !slices.Equal(got, []task.Span{{From: 0, To: 1}}) {
		t.Fatalf("noted %q: %v", note, got)
	}
	h.step(task.Committed{})
	sends := h.open(h.fetched(0, "poison"), 1)
	wantValues(t, sends, "poison")
	if sends[0].Topic != "app-dead-letter" || !slices.Equal(h.seen.decisions, []plan.Decision{plan.DeadLetter}) {
		t.Fatalf("sent to %s, decided %v", sends[0].Topic, h.seen.decisions)
	}
	h.now = h.now.Add(task.DefaultCommitInterval)
	e = h.acknowledge(sends...)
	wantCommit(t, e, 1)
	if note := e.Commit.Offsets[0].Note; len(task.Skips(note)) != 0 {
		t.Errorf("it is over and still noted: %q", note)
	}
	h.step(task.Committed{})
	if err := h.mustFail(task.Fetched{Topic: "in", Batches: [][]byte{batch(t, 1, "also poison")}}); !strings.Contains(err.Error(), "in/0@1") {
		t.Errorf("the next one: %v", err)
	}
}

// Goal: the next task attempt knows what the last one was told, from the note, and a range that cannot be read at all is left
// out. Method: a note with two ranges; the first is one that a fetch rejects, the second a batch that is damaged.
func TestSkipOfDamage(t *testing.T) {
	note, ok := task.NoteSkip("stream-time=1000", 3, task.Span{From: 3, To: 10})
	if ok {
		note, ok = task.NoteSkip(note, 3, task.Span{From: 12, To: 14})
	}
	if !ok || note != "stream-time=1000 skip=3-10,12-14" {
		t.Fatalf("noted %q", note)
	}
	h := newHarness(t, build(t, copying()), nil)
	if e := h.beginAt(task.Position{Topic: "in", Committed: 3, Note: note, End: 20}); e.Fetch[0].From != 3 {
		t.Fatalf("begins at %+v", e)
	}
	e := h.step(task.Fetched{Topic: "in", Err: fault.New(fault.CorruptRecord, "damaged")})
	if len(e.Fetch) != 1 || e.Fetch[0].From != 10 {
		t.Fatalf("behind the damage it fetches %+v", e.Fetch)
	}
	broken := batch(t, 12, "c", "d")
	broken[len(broken)-1] ^= 1
	e = h.step(task.Fetched{Topic: "in", Batches: [][]byte{batch(t, 10, "a", "b"), broken}})
	fetches := e.Fetch
	e = h.step(task.Described{Topic: "out", Partitions: 1})
	wantValues(t, e.Send, "a", "b")
	if fetches = append(fetches, e.Fetch...); len(fetches) != 1 || fetches[0].From != 14 {
		t.Fatalf("behind the damaged batch it fetches %+v", fetches)
	}
}

// Goal: a task remembers a bounded number of ranges. Method: note more than it takes.
func TestSkipsAreBounded(t *testing.T) {
	var note string
	for i := range record.Offset(task.MaxSkips) {
		var ok bool
		if note, ok = task.NoteSkip(note, 0, task.Span{From: 1<<60 + 2*i, To: 1<<60 + 2*i + 1}); !ok {
			t.Fatalf("range %d is refused", i)
		}
	}
	if len(note) > 2<<10 {
		t.Errorf("a note of %d bytes", len(note))
	}
	if _, ok := task.NoteSkip(note, 0, task.Span{From: 1, To: 2}); ok {
		t.Error("one more is taken")
	}
	if _, ok := task.NoteSkip(note, 1<<60+1, task.Span{From: 1<<60 + 1, To: 1<<60 + 2}); !ok {
		t.Error("there is no room though the first one is over")
	}
}

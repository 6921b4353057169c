package task_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

func boundedReader(t *testing.T, bounds topology.BoundsOption) *topology.Topology {
	return build(t, func(b *topology.Builder) { topology.From(b, in, bounds).ForEach(func(string, string) {}) })
}

// beginBounded opens a task of the run that begins at an offset, and returns the note of its first commit.
func beginBounded(t *testing.T, topo *topology.Topology, at task.Position) (*harness, string) {
	t.Helper()
	at.Topic = "in"
	run := task.BeginRun(topo.Graph(), []task.Standing{{Position: at}}, nil)
	h := newHarness(t, topo, func(c *task.Config) { *c = task.Common{Run: run}.Into(*c) })
	e := h.beginAt(at)
	if e.Commit == nil {
		return h, ""
	}
	h.step(task.Committed{})
	return h, e.Commit.Offsets[0].Note
}

// Goal: a task comes to its bound although no record stands before it, and takes none after it; but not where its replica only
// has not got them yet. Method: the bound is 10, and the log ends in each of the ways.
func TestBoundWithoutRecord(t *testing.T) {
	marker := record.Batch(record.Marker{Commit: true}.Frame(0, 0))
	marker.SetBaseOffset(9)
	for name, c := range map[string]struct {
		answers []task.Input
		want    record.Offset
	}{
		"compacted":   {[]task.Input{task.Fetched{Topic: "in", Batches: [][]byte{batch(t, 9, "gone").AppendEmptied(nil)}}}, 10},
		"not sent":    {[]task.Input{task.Fetched{Topic: "in", End: 14, Stable: 10}}, -1},
		"behind":      {[]task.Input{task.Fetched{Topic: "in", End: 14, Stable: 9}}, -1},
		"gap":         {[]task.Input{task.Fetched{Topic: "in", Batches: [][]byte{batch(t, 12, "late")}}}, 10},
		"marker":      {[]task.Input{task.Fetched{Topic: "in", Batches: [][]byte{marker, batch(t, 10, "late")}}}, 10},
		"all trimmed": {outOfRange(task.Position{Topic: "in", Start: 12, End: 14}), 12},
		"made anew":   {outOfRange(task.Position{Topic: "in"}), 0},
	} {
		t.Run(name, func(t *testing.T) {
			h, _ := beginBounded(t, boundedReader(t, topology.UntilEnd()), task.Position{Committed: 5, End: 14, Pending: 4})
			for _, a := range c.answers {
				h.step(a)
			}
			if c.want < 0 {
				if e := h.after(time.Second, task.Finish{}); e.Commit != nil {
					t.Fatalf("%+v", e.Commit)
				}
				return
			}
			e := h.after(time.Second, task.Finish{})
			if wantCommit(t, e, c.want); len(e.Fetch) > 0 || !strings.HasPrefix(e.Commit.Offsets[0].Note, " run=1:") ||
				!strings.HasSuffix(strings.Fields(e.Commit.Offsets[0].Note)[0], ":true") {
				t.Errorf("%+v, %+v", e.Fetch, e.Commit)
			}
		})
	}
}

func outOfRange(is task.Position) []task.Input {
	return []task.Input{task.Fetched{Topic: "in", Err: fault.OffsetOutOfRange}, task.Located{Positions: []task.Position{is}}}
}

// Goal: which run a start belongs to follows from the notes, whose words stay as they are.
func TestRunNotes(t *testing.T) {
	untilEnd, until7 := boundedReader(t, topology.UntilEnd()), boundedReader(t, topology.Between(topology.AtStart(), topology.AtOffset(7)))
	for _, c := range []struct {
		topo       *topology.Topology
		note, want string
	}{
		{untilEnd, "", " run=1:2eda1d1f:20:false"},
		{untilEnd, " run=1:2eda1d1f:10:false", ""}, // it goes on, and has nothing to say
		{untilEnd, "stream-time=5 run=1:2eda1d1f:10:true skip=11-12", "stream-time=5 run=2:2eda1d1f:20:false skip=11-12"},
		{until7, " run=4:2eda1d1f:10:false", " run=5:e1459a71:7:false"},
		{untilEnd, " run=of somebody else", " run=1:2eda1d1f:20:false"},
	} {
		if _, got := beginBounded(t, c.topo, task.Position{Committed: 5, End: 20, Note: c.note}); got != c.want {
			t.Errorf("%q is followed by %q, expected %q", c.note, got, c.want)
		}
	}
	h := newHarness(t, build(t, copying()), nil)
	e := h.beginAt(task.Position{Topic: "in", Committed: 10, End: 10, Note: " run=1:2eda1d1f:10:false"})
	if wantCommit(t, e, 10); e.Commit.Offsets[0].Note != "" {
		t.Errorf("a run without bounds leaves %+v", e.Commit)
	}
}

// Goal: sub-topologies finish one after the other, each when nothing can come to it any more, also in a circle; the run is over with
// the last. Method: "in" feeds 0, 0 feeds 1, and 1 and 2 feed each other; states are written down by hand.
func TestSurvey(t *testing.T) {
	g := build(t, func(b *topology.Builder) {
		topic := func(name string) topology.Topic[string, string] {
			return topology.NewTopic(name, serde.String, serde.String)
		}
		topology.From(b, in, topology.UntilEnd()).To(topic("x"))
		x := topology.From(b, topic("x"))
		x.To(topic("y"))
		topology.From(b, topic("y")).To(topic("z"))
		x.Merge(topology.From(b, topic("z"))).To(out)
	}).Graph()
	// A state has a letter for in, x, y and z: b has records left, d has none, e has ended, and E has ended and got records since.
	standings := func(state, run string) (all []task.Standing) {
		for i, topic := range []string{"in", "x", "y", "z"} {
			at, to, ended := task.Position{Topic: topic, Committed: 3, End: 3}, ":-1", ":false"
			if i == 0 {
				to = ":3"
			}
			if strings.ContainsAny(state[i:i+1], "bE") {
				at.Committed = 2
			}
			if strings.ContainsAny(state[i:i+1], "eE") {
				ended = ":true"
			}
			at.Note = " run=" + run + to + ended
			all = append(all, task.Standing{Position: at})
		}
		return all
	}
	run := task.BeginRun(g, standings("bbbb", "2:2eda1d1f"), nil)
	for state, want := range map[string][]int{
		"bddd": nil, "dbbb": {0}, "dddd": {0}, "ebdd": nil, "edbd": nil, "eddb": nil, "eddd": {1}, "eebe": nil, "eede": {2},
		"eeeE": nil, "eeee": nil,
	} {
		if p, err := run.Survey(standings(state, "2:2eda1d1f")); err != nil || !slices.Equal(p.Finish, want) || p.Done != (state == "eeee") {
			t.Errorf("%s: %+v, %v", state, p, err)
		}
	}
	if p, err := run.Survey(standings("eeee", "1:2eda1d1f")); err != nil || p.Done || p.Finish != nil {
		t.Errorf("the run before: %+v, %v", p, err)
	}
	if p, err := run.Survey(standings("bbbb", "3:2eda1d1f")); err != nil || !p.Done {
		t.Errorf("the next run: %+v, %v", p, err)
	}
	if _, err := run.Survey(standings("bbbb", "3:1234")); !errors.Is(err, fault.InvalidRequest) {
		t.Errorf("other bounds: %v", err)
	}
}

// Goal: no note that somebody else has stored makes a start or a survey panic, or ends a run without saying that it is of one.
func FuzzRunNote(f *testing.F) {
	for _, note := range []string{
		"", " run=1:2eda1d1f:10:true", "stream-time=1@2 run=18446744073709551615:0:-5:t unfinished=3 skip=1-2",
	} {
		f.Add(note)
	}
	f.Fuzz(func(t *testing.T, note string) {
		all := []task.Standing{{Position: task.Position{Topic: "in", Committed: 5, End: 20, Note: note}}}
		p, _ := task.BeginRun(boundedReader(t, topology.UntilEnd()).Graph(), all, nil).Survey(all)
		if p.Done && !strings.Contains(note, " run=") {
			t.Errorf("%q ends a run", note)
		}
	})
}

// Goal: a run that was over stays so where some of its offsets are gone, as after a new version that has a repartition topic
// less: the next one reads what has come since. For that nobody finishes before all have begun.
func TestRunWithPositionsGone(t *testing.T) {
	g := build(t, func(b *topology.Builder) {
		topology.From(b, in, topology.UntilEnd()).ForEach(func(string, string) {})
		topology.From(b, out).ForEach(func(string, string) {})
	}).Graph()
	all := []task.Standing{
		{Position: task.Position{Topic: "in", Committed: 5, End: 5}}, {Position: task.Position{Topic: "out", Committed: 5, End: 5}},
	}
	run := task.BeginRun(g, all, nil)
	h := newHarness(t, boundedReader(t, topology.UntilEnd()), func(c *task.Config) { *c = task.Common{Run: run}.Into(*c) })
	all[0].Note = h.beginAt(all[0].Position).Commit.Offsets[0].Note
	if p, err := run.Survey(all); err != nil || p.Finish != nil {
		t.Errorf("before all have begun: %+v, %v", p, err)
	}
	all[0].Note, all[0].End = strings.Replace(all[0].Note, "false", "true", 1), 9
	next := task.BeginRun(g, all, nil)
	h = newHarness(t, boundedReader(t, topology.UntilEnd()), func(c *task.Config) { *c = task.Common{Run: next}.Into(*c) })
	if e := h.beginAt(all[0].Position); len(e.Fetch) != 1 {
		t.Errorf("the next run reads nothing: %+v", e)
	}
	if _, err := next.Survey(all[:1]); !errors.Is(err, fault.InvalidRequest) {
		t.Errorf("a partition is gone: %v", err)
	}
}

// Goal: records that retention has taken between two runs are told of, as they are without bounds.
func TestRetentionBetweenRuns(t *testing.T) {
	at := task.Position{Topic: "in", Committed: 5, Start: 8, End: 14}
	h, _ := beginBounded(t, boundedReader(t, topology.UntilEnd()), at)
	for _, a := range outOfRange(at) {
		h.step(a)
	}
	if !slices.Equal(h.seen.resets, []record.Offset{8}) {
		t.Errorf("told of %v", h.seen.resets)
	}
}

// Goal: a topic that the run writes itself comes to its end although compaction has taken its last records.
func TestOwnTopicWithoutLastRecords(t *testing.T) {
	topo := build(t, func(b *topology.Builder) {
		topology.From(b, in).ForEach(func(string, string) {})
		topology.From(b, out, topology.UntilEnd()).To(in)
	})
	h, _ := beginBounded(t, topo, task.Position{Committed: 5, End: 14, Pending: 4})
	header := batch(t, 9, "gone").AppendEmptied(nil)
	wantCommit(t, h.after(time.Second, task.Fetched{Topic: "in", Batches: [][]byte{header}, End: 14, Stable: 10}), 10)
}

// Goal: a run whose offset is beyond the end of the log starts over, and reports that. Method: offsets at the end and after it.
func TestBoundedRunBeyondEnd(t *testing.T) {
	for committed, want := range map[record.Offset][]record.Offset{14: nil, 15: {2}} {
		h, _ := beginBounded(t, boundedReader(t, topology.UntilEnd()), task.Position{Committed: committed, Start: 2, End: 14})
		if !slices.Equal(h.seen.resets, want) {
			t.Errorf("at %d: reported %v, want %v", committed, h.seen.resets, want)
		}
	}
}

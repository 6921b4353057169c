package task

import (
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

type doubtingGuard struct{}

func (doubtingGuard) Doubted(string, record.Partition) int64             { return 1 }
func (doubtingGuard) Corrected(ID, string, record.Offset, record.Offset) {}

// sharedStore has the inputs "in" and "other", whose processors use one store, and "apart", which does not reach it.
func sharedStore() *plan.Sub {
	store := &plan.Store{Changelog: "changelog"}
	maker, user := &plan.Node{Stores: []*plan.Store{store}}, &plan.Node{Stores: []*plan.Store{store}}
	store.Node = maker
	sources := []*plan.Node{{Topic: "in", Next: []*plan.Node{maker}}, {Topic: "other", Next: []*plan.Node{user}}, {Topic: "apart"}}
	return &plan.Sub{Sources: sources, Nodes: append(slices.Clone(sources), maker, user), Stores: maker.Stores}
}

// Goal: every input that reaches a store is guarded. Method: a store that two processors use.
func TestStateTopicsOfSharedStore(t *testing.T) {
	for input, want := range map[string]int{"in": 1, "other": 1, "apart": 0} {
		if got, _ := StateTopics(&plan.Graph{}, sharedStore(), input); len(got) != want {
			t.Errorf("input %s reaches %v", input, got)
		}
	}
}

// Goal: a mark corrects only a tool's offset, and what it does not correct is reported. Method: positions against a mark at 50.
func TestOffsetsAgainstMark(t *testing.T) {
	const own = "stream-time=1"
	id, lost := record.TopicID{1}, Drops{Records: 1, Reason: whyLost}.Note()
	for name, test := range map[string]struct {
		committed, end, resumes record.Offset
		note, otherNote         string
		markedID                []byte
		atLeastOnce, warns      bool
	}{
		"reset":              {end: 90, markedID: id[:], resumes: 50},
		"reset, then a skip": {end: 90, note: " skip=7-8", markedID: id[:], resumes: 50},
		"forward":            {committed: 60, end: 90, markedID: id[:], resumes: 60},
		"truncated":          {end: 40, markedID: id[:], warns: true},
		"another topic":      {committed: 60, end: 90, markedID: []byte{2}, resumes: 60, warns: true},
		"mark of 0.3.0":      {end: 90, warns: true},
		"own rewind":         {end: 90, note: own, otherNote: lost, markedID: id[:]},
		"own rewind or tool": {end: 90, note: own, markedID: id[:], warns: true},
		"crash":              {end: 90, note: own, markedID: id[:], atLeastOnce: true},
	} {
		c := &Core{sub: sharedStore(), now: time.Unix(1e9, 0), transacts: !test.atLeastOnce}
		c.cfg = Common{Offsets: doubtingGuard{}}.Into(Config{Graph: &plan.Graph{}})
		c.inputs = []*inputPartition{{source: c.sub.Sources[0]}, {source: c.sub.Sources[1]}}
		c.loaded = mark{inputs: map[string]record.Offset{"in": 50}, ids: map[string][]byte{"in": test.markedID}}
		got := c.guardOffsets([]Position{
			{Topic: "other", Note: own + test.otherNote},
			{Topic: "in", TopicID: id, Committed: test.committed, End: test.end, Note: test.note},
		})[1]
		if warns := c.drops.total.Records > 0; got.Committed != test.resumes || warns != test.warns {
			t.Errorf("%s: resumes at %d, warns: %t", name, got.Committed, warns)
		}
	}
}

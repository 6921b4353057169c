package dataflow_test

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

var pinView = flag.String("pin-view", "", "a SELECT that TestStoredLayout adds to its file")

// layoutFile has the samples of the newest layout, and gets the new ones.
const layoutFile = "../../../tests/stored/testdata/sql-layout-3.jsonl"

var layoutFiles = []string{"testdata/layout_1.jsonl", "../../../tests/stored/testdata/sql-layout-2.jsonl", layoutFile}

// pinnedView is a stored query, and what it has written to each topic.
type pinnedView struct {
	Text   string
	Topics map[string]string
	State  string
	Query  json.RawMessage
}

// Goal: a query that an earlier build has stored keeps its tasks, topics and bytes. Method: run the stored plans over fixed changes.
// A failure means that running views would misread their state: add a Layout instead of changing the file.
func TestStoredLayout(t *testing.T) {
	var file, all []byte
	for _, name := range layoutFiles {
		var err error
		if file, err = os.ReadFile(name); err != nil {
			t.Fatal(err)
		}
		all = append(all, file...)
	}
	for line := range strings.Lines(string(all)) {
		s, pinned := newShop(t, 3), pinnedView{}
		s.check(json.Unmarshal([]byte(line), &pinned))
		if got := s.topicsOf(pinned.Query); !maps.Equal(got, pinned.Topics) || s.plan.State != pinned.State {
			t.Errorf("%s\n got %s %q\nwant %s %q", pinned.Text, s.plan.State, got, pinned.State, pinned.Topics)
		}
		if !strings.Contains(pinned.Text, "rowtime") { // the rows of the batch evaluator have none
			s.expect(s.selected(pinned.Text)...)
		}
	}
	if *pinView != "" {
		s := newShop(t, 3)
		s.source("visits").GraceMs = new(int64(3000))
		stored, err := s.prepare(asView(*pinView))
		s.check(err)
		topics := s.topicsOf(stored)
		line, err := json.Marshal(pinnedView{*pinView, topics, s.plan.State, stored})
		s.check(err)
		s.check(os.WriteFile(layoutFile, fmt.Appendf(file, "%s\n", line), 0o600))
	}
}

// topicsOf runs a stored view, and summarizes its topics. It leaves out times and order, which depend on the scheduling of tasks.
func (s *shop) topicsOf(stored []byte) map[string]string {
	s.check(s.load(stored))
	s.start()
	graph, random := s.plan.Topology.Graph(), rand.New(rand.NewPCG(1, 1))
	contents, topics := map[string][]string{}, map[string]string{}
	for step := range 50 {
		s.mutate(random, 1)
		s.driver.Advance(400 * time.Millisecond)
		for _, r := range graph.Repartitions {
			topics[r.Topic] = fmt.Sprintf("sub-topology %d, %d partitions, ", r.Source.Sub, r.Partitions)
			for _, change := range s.read(r.Topic) {
				if step >= 30 { // a task trims its topic after its first commit
					contents[r.Topic] = append(contents[r.Topic], fmt.Sprintf("%d %x %x", change.Partition, change.Key, change.Value))
				}
			}
		}
	}
	s.rows()
	contents[s.plan.Sink.Topic] = slices.Collect(maps.Keys(s.results))
	const timeBytes = 8
	for _, store := range graph.Stores {
		topics[store.Changelog] = fmt.Sprintf("sub-topology %d, ", store.Sub)
		for _, r := range s.replay(store.Changelog) {
			value := r.Value[min(timeBytes, len(r.Value)):] // a timer has none
			contents[store.Changelog] = append(contents[store.Changelog], fmt.Sprintf("%d %x %x", r.Partition, r.Key, value))
		}
	}
	for topic, lines := range contents {
		slices.Sort(lines)
		topics[topic] += fmt.Sprintf("%d records, %.8x", len(lines), sha256.Sum256([]byte(strings.Join(lines, "\n"))))
	}
	return topics
}

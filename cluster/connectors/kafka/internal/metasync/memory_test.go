package metasync

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// sampleTopics is a cluster that has only the promoted topic of the stored sample.
type sampleTopics struct{ mirror.Logs }

func (sampleTopics) Topics() []mirror.Topic {
	return []mirror.Topic{{
		Name: "a", ID: record.TopicID{1}, Partitions: 2, Compacted: true, Origin: mirror.Origin{Mirror: "old", Topic: record.TopicID{2}},
		Promotion: &mirror.Promotion{Cut: []record.Offset{20, 20}},
	}}
}

// Goal: the marks of the first release with mirrors keep their meaning, and a growth's ends with the setting. Method: the sample has a
// late group with its copies, a review that is due, and a grown topic. Only that review can find the second group.
func TestStoredMarks(t *testing.T) {
	w := newWorld(t, nil)
	text, err := os.ReadFile("../../../../../tests/stored/testdata/mirror-marks-1.txt")
	w.must(err)
	env := w.request()
	env.Target.Logs = sampleTopics{}
	for line := range strings.Lines(string(text)) {
		where, note, _ := strings.Cut(strings.TrimSpace(line), " ")
		w.must(w.env().Store(t.Context(), connect.Position{Where: where, Note: note}))
	}
	w.commitHere()
	w.here.set("unrecorded", mirror.GroupOffset{Topic: "a", Offset: 5, Copied: true})
	w.unwatched(env, "group g: it has committed.*PARTITION=OFFSET of 0=5 1=7", "group unrecorded: it has yet to commit",
		"topic a: it has gained partitions.*mirror alter")
	removed, err := Unwatched(t.Context(), env, Removed)
	w.must(err)
	w.equal("the remedy of a removed mirror ends early", strings.HasSuffix(removed[2], "permanent"), "true")
	env.Task.Config[site.KeyGrowthUnchecked] = "a"
	w.unwatched(env, "group g: ", "group unrecorded: ")
}

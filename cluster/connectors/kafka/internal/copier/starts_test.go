package copier

import (
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
)

// expire gives a partition of the other cluster one more batch of records, and deletes all that it has.
func (w *world) expire(topic string, n int, words string) {
	w.t.Helper()
	w.Produce(topic, n, words)
	sitetest.Must(w.t, w.Source.DeleteRecords(topic, int32(n), w.Source.PartitionInfo(topic, int32(n)).HighWatermark))
}

// refresh is createCopies, after which the groups count as copied.
func (w *world) refresh(s *Starts) {
	w.t.Helper()
	w.createCopies(s)
	w.createCopies(s)
	sitetest.Must(w.t, s.GroupsCopied(w.t.Context(), w.Logs.Topics()))
}

// createCopies remembers the starts of all topics, and then creates the missing copies and partitions.
func (w *world) createCopies(s *Starts) {
	w.t.Helper()
	listing, err := site.ListTopics(w.t.Context(), w.Client, nil)
	sitetest.Must(w.t, err)
	sitetest.Must(w.t, s.Remember(w.t.Context(), listing.Topics))
	for name, there := range listing.Topics {
		if here, exists := w.Logs.Topic(name); exists {
			sitetest.Must(w.t, w.Logs.Reshape(w.t.Context(), here, len(there.Partitions), nil))
			continue
		}
		wanted := mirror.NewTopic{Name: name, Partitions: len(there.Partitions), Origin: mirror.Origin{Mirror: "old", Topic: there.ID}}
		sitetest.Must(w.t, w.Logs.Create(w.t.Context(), []mirror.NewTopic{wanted})[0])
	}
}

// wantMissed runs a task until it has skipped up to the other cluster's start.
func (w *world) wantMissed(topic string, n int, want int64) {
	w.t.Helper()
	start := record.Offset(w.Source.PartitionInfo(topic, int32(n)).LogStartOffset)
	w.start()
	w.await("the start follows", func() bool { here, _ := w.Logs.Range(topic, n); return here == start })
	w.stop()
	if got := w.inspect(topic).Partitions[n].Missed; got != want {
		w.t.Errorf("%s/%d has missed %d offsets, want %d", topic, n, got, want)
	}
}

// Goal: what expires before a partition's first copy is missed, unless that was before the mirror was asked for it. Method: topics and
// partitions that appear in each way while no task copies.
func TestOffsetsMissedBeforeTheFirstCopy(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	create := func(topic string) {
		sitetest.Must(t, w.Source.CreateTopic(topic, 1, nil))
		w.expire(topic, 0, "a b")
	}
	create("first")
	w.refresh(NewStarts(w.Env(nil)))
	w.expire("first", 0, "c")
	w.wantMissed("first", 0, 1)

	create("new")
	_, err := w.Admin.UpdatePartitions(t.Context(), 2, "first")
	sitetest.Must(t, err)
	w.Client = w.NewClient() // which knows the partition
	w.expire("first", 1, "a b c")
	starts := NewStarts(w.Env(nil))
	w.refresh(starts)
	w.wantMissed("new", 0, 2)
	w.wantMissed("first", 1, 3)

	w.refresh(starts)
	before := w.Stored()
	if w.refresh(starts); !maps.Equal(before, w.Stored()) {
		t.Error("a refresh without a change has stored something")
	}
	w.Logs.Delete("new")
	w.refresh(starts)
	w.wantMissed("new", 0, 0)

	create("selected-later")
	w.refresh(NewStarts(w.Env(connect.Config{"source.topics.regex": ".+"})))
	w.wantMissed("selected-later", 0, 0)
}

// Goal: the first topic of an empty cluster is a new one, one that the mirror's user could not list a moment ago is not, and no note
// outlasts its topic. Method: empty listings, with and without a denial and a break; then one with a topic, and an empty one again.
func TestStartsAfterAnEmptyListing(t *testing.T) {
	t.Parallel()
	for name, missed := range map[string]int64{"empty": 2, "denied": 0, "denied before a break": 2} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			if name != "empty" {
				w.Source.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Topic: site.ProbeName, Err: kerr.TopicAuthorizationFailed, Count: -1})
			}
			for range 2 {
				w.Advance(deniedTime)
				w.refresh(NewStarts(w.Env(nil)))
			}
			if name == "denied before a break" {
				w.Advance(deniedTime)
			}
			sitetest.Must(t, w.Source.CreateTopic("t", 1, nil))
			w.expire("t", 0, "a b")
			starts := NewStarts(w.Env(nil))
			w.refresh(starts)
			w.wantMissed("t", 0, missed)
			if named := NewStarts(w.Env(nil)).Guessed(); (len(named) > 0) != (missed == 0) {
				t.Errorf("the topics with a guessed start are %q", named)
			}
			if w.Advance(guessShown); len(starts.Guessed()) > 0 {
				t.Error("the warning does not end")
			}
			w.Logs.Delete("t")
			sitetest.Must(t, w.Source.DeleteTopic("t"))
			w.refresh(starts)
			if _, kept := storedStarts(w.Stored(), "t"); kept {
				t.Error("the starts of a deleted topic are kept")
			}
		})
	}
}

// Goal: stored starts keep their meaning. Method: notes as a task writes them.
func TestStoredStarts(t *testing.T) {
	topic := mirror.Topic{Name: "t", ID: record.TopicID{1}}
	for note, want := range map[string][2]record.Offset{
		`{}`: {0, 0}, `{"offsets":[7]}`: {7, 0}, `{"topic_id":"none"}`: {-1, -1}, `{"offsets":[7],"grouped":2}`: {7, 0},
		`{"topic_id":"01000000000000000000000000000000","offsets":[-1,3]}`: {-1, 3},
	} {
		s, found := storedStarts(map[string]connect.Position{"start/t": {Note: note}}, "t")
		if got := [2]record.Offset{s.of(topic.Partition(0)), s.of(topic.Partition(1))}; !found || got != want || s.note() != note {
			t.Errorf("%s is read as %v, and written as %s", note, got, s.note())
		}
	}
}

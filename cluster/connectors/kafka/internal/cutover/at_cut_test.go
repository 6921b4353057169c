package cutover

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// recreate gives "t" a new log.
func (w *world) recreate() {
	sitetest.Must(w.t, errors.Join(w.Source.DeleteTopic("t"), w.Source.CreateTopic("t", 2, nil)))
	w.Client = w.NewClient()
}

// warnsOf expects that the watch and the last look give one warning with a text, or none for "".
func (w *world) warnsOf(text string) {
	w.t.Helper()
	part := NewWatch(w.env())
	defer sitetest.Run(w.t, part)()
	last, err := LastLook(w.t.Context(), w.env())
	sitetest.Must(w.t, err)
	for _, warnings := range [][]string{w.awaitLook(part), last} {
		if expect(w.t, warnings, text); len(warnings) != min(1, len(text)) {
			w.t.Errorf("the warnings are %q", warnings)
		}
	}
}

// Goal: a log that is refilled exactly to the cut is noticed although markers end it. Method: a topic without an ID ends with a committed
// and an aborted transaction, before and after it is recreated; then a record takes the place of the last marker.
func TestRefilledUpToMarkers(t *testing.T) {
	w := newWorld(t, sitetest.WithoutTopicIDs())
	fill := func(last string) {
		w.transaction(last)(kgo.TryCommit)
		w.transaction("1 2 3 4 5 6")(kgo.TryAbort)
	}
	fill("d")
	w.catchUp()
	w.promote(mirror.Promote{Force: true})
	w.Advance(time.Hour)
	w.warnsOf("")
	w.recreate()
	w.Produce("t", 0, "a b c")
	fill("other")
	w.warnsOf("partition 0 differs at offset 3")
	w.recreate()
	w.Produce("t", 0, "a b c d e f g h i j k l")
	w.warnsOf("partition 0 differs at offset 11")
}

// Goal: when the copy no longer has the last record, its digest decides, or a warning says that nothing does. Method: retention empties
// the copy, before or after the watch has seen it.
func TestLastRecordIsGoneHere(t *testing.T) {
	const cannotTell = "cannot be told: its last record there is no longer here (partition 0 at offset 2)"
	for name, tt := range map[string]struct {
		options           []kfake.Opt
		watched, refilled bool
		purged            bool // before the watch begins
		want              string
	}{
		"the same record": {watched: true},
		"without an ID":   {options: []kfake.Opt{sitetest.WithoutTopicIDs()}, watched: true},
		"another record":  {options: []kfake.Opt{sitetest.WithoutTopicIDs()}, watched: true, refilled: true, want: cannotTell},
		"purged at once":  {watched: true, purged: true},
		"no digest":       {want: cannotTell},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, tt.options...)
			w.promote(mirror.Promote{Force: true})
			if tt.purged {
				w.Logs.Expire("t", 0, 3)
			}
			if tt.watched {
				stop := sitetest.Run(t, NewWatch(w.env()))
				sitetest.Await(t, "the digests are stored", func() bool { return w.Stored()["cut/t"].Note != "" })
				stop()
			}
			w.Advance(time.Hour)
			if w.Logs.Expire("t", 0, 3); tt.refilled {
				w.recreate()
				w.Produce("t", 0, "a b other")
			}
			w.warnsOf(tt.want)
			expect(t, w.promote(mirror.Promote{}).Warnings, tt.want)
		})
	}
}

// Goal: stored digests keep their meaning. Method: a note as a task writes it.
func TestStoredSeal(t *testing.T) {
	w := newWorld(t)
	sitetest.Must(t, w.Client.ProduceSync(t.Context(), &kgo.Record{
		Topic: "t", Key: []byte("k"), Value: []byte("v"), Timestamp: time.UnixMilli(1000),
	}).FirstErr())
	w.catchUp()
	w.promote(mirror.Promote{Force: true})
	topic, _ := w.Logs.Topic("t")
	w.store("cut/t", topic.ID.String()+" 69d0e9dbfe279314 -")
	w.Advance(time.Hour)
	w.Logs.Expire("t", 0, 4)
	w.warnsOf("")
}

// Goal: an old log that is refilled exactly to the end of the way back is noticed. Method: a topic without an ID gets the same records from
// another producer.
func TestRefilledToTheEndOfTheWayBack(t *testing.T) {
	w := newWorld(t, sitetest.WithoutTopicIDs())
	w.promote(mirror.Promote{Reverse: true})
	w.goBack("d")
	w.warnsOf("")
	w.recreate()
	w.Produce("t", 0, "a b c d")
	w.warnsOf("partition 0 differs at offset 3")
}

// Goal: a record that is erased in the copy is no sign of another log, for the watch, a verification or a way back that begins late.
// Method: the last record is erased, or all of its batch; the topic has no ID.
func TestErasedAtTheCut(t *testing.T) {
	for name, erased := range map[string][]record.Offset{"one": {9}, "whole batch": {3, 4, 5, 6, 7, 8, 9}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, sitetest.WithoutTopicIDs())
			w.Produce("t", 0, "d e f g h i j")
			w.Produce("t", 1, "k")
			w.catchUp()
			w.promote(mirror.Promote{Force: true})
			w.Advance(time.Hour)
			w.Logs.Remove("t", 0, erased...)
			w.warnsOf("")
			v, err := Verify(t.Context(), w.env(), nil)
			if sitetest.Must(t, err); v.Topics[0].Records != int64(11-len(erased)) || len(v.Topics[0].Details) != 1 {
				t.Errorf("the verification is %+v", v)
			}
			expect(t, v.Topics[0].Details, "erased here")
			w.promote(mirror.Promote{Reverse: true})
			w.Logs.Append("t", 0, sitetest.Words("new")...)
			sitetest.Run(t, reverse.New(w.env()))
			sitetest.Await(t, "the record is there", func() bool { return w.Source.PartitionInfo("t", 0).HighWatermark == 11 })
		})
	}
}

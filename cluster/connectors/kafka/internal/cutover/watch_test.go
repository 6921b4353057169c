package cutover

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: the watch warns of records and partitions beyond the cut but not of markers, and each remedy ends its warning.
// Method: one old topic through all of that, until its cluster is shut down.
func TestWatch(t *testing.T) {
	w := newWorld(t)
	w.promote(mirror.Promote{})
	part := NewWatch(w.env())
	sitetest.Run(t, part)
	check := func(beyond int64, texts ...string) {
		t.Helper()
		since := w.Now()
		var rows []mirror.TopicProgress
		sitetest.Await(t, "it has looked again", func() bool {
			rows = sitetest.Progress(part).Topics
			return rows[0].Checked.After(since)
		})
		if rows[0].State != mirror.StatePromoted || rows[0].BeyondCut != beyond || (len(texts) == 0) != (len(part.Warnings()) == 0) {
			t.Fatalf("progress %+v, warnings %q", rows, part.Warnings())
		}
		expect(t, part.Warnings(), texts...)
	}
	check(0)
	abort := w.transaction("x")
	check(1, "partition 0 from offset 3")
	abort(kgo.TryAbort)
	check(0)
	_, err := w.Admin.UpdatePartitions(t.Context(), 3, "t")
	sitetest.Must(t, err)
	check(0, "has got 3 partitions")
	w.Client = w.NewClient()
	w.Produce("t", 0, "forgotten")
	w.Produce("t", 2, "y z")
	check(3, "3 offsets", "partition 0 from offset 5, partition 2 from offset 0", "a producer was forgotten")

	awaitWarnings := func(texts ...string) {
		t.Helper()
		sitetest.Await(t, fmt.Sprintf("it warns of %q", texts), func() bool {
			return len(texts) == 0 && len(part.Warnings()) == 0 || len(texts) > 0 && sitetest.Warns(part, texts...)
		})
	}
	sitetest.Must(t, w.Source.DeleteTopic("t"))
	awaitWarnings()
	sitetest.Must(t, w.Source.CreateTopic("t", 1, nil))
	w.ProduceWith(w.NewClient(), "t", 0, "created again")
	awaitWarnings("2 offsets", "partition 0 from offset 0")
	w.Source.Close()
	awaitWarnings("all topics are promoted", "millstream mirror rm old")
}

// Goal: the records of a way back that has ended are not taken for those of a forgotten producer.
// Method: one watch that has seen the way back, and one that starts after it.
func TestWatchAfterMovingBack(t *testing.T) {
	w := newWorld(t)
	w.promote(mirror.Promote{Reverse: true})
	early := NewWatch(w.env())
	sitetest.Run(t, early)
	w.Logs.Append("t", 0, sitetest.Words("d")...)
	sitetest.Run(t, reverse.New(w.env()))
	sitetest.Await(t, "the record is there", func() bool {
		return w.Source.PartitionInfo("t", 0).HighWatermark == 4 && len(early.(*watch).last.Load().topics) > 0
	})
	w.promote(mirror.Promote{EndReverse: true})
	since, late := w.Now(), NewWatch(w.env())
	sitetest.Run(t, late)
	for _, part := range []site.Part{early, late} {
		sitetest.Await(t, "it has looked again", func() bool { return sitetest.Progress(part).Topics[0].Checked.After(since) })
		if warnings := part.Warnings(); len(warnings) > 0 {
			t.Errorf("the warnings are %q", warnings)
		}
	}
}

// awaitLook returns the warnings of a look that has begun after the call.
func (w *world) awaitLook(part site.Part) []string {
	w.t.Helper()
	since := w.Now()
	sitetest.Await(w.t, "it has looked again", func() bool { return sitetest.Progress(part).Topics[0].Checked.After(since) })
	return part.Warnings()
}

// Goal: records that are written here after the way back has ended are named, also after a restart; markers and copied records are not.
// Method: the task ends before it has stored that its last batch has arrived, and clients write there again.
func TestWatchFindsLeftovers(t *testing.T) {
	w := newWorld(t)
	w.promote(mirror.Promote{Reverse: true})
	w.Logs.Append("t", 0, sitetest.Words("d")...)
	stop := sitetest.Run(t, reverse.New(w.Env(connect.Config{site.KeyRefresh: "3600000"})))
	sitetest.Await(t, "the record is there", func() bool { return w.Source.PartitionInfo("t", 0).HighWatermark == 4 })
	stop()
	w.promote(mirror.Promote{EndReverse: true})
	w.Produce("t", 0, "moved back")
	w.Logs.Skip("t", 0, 1)
	part := NewWatch(w.env())
	sitetest.Run(t, part)
	if warnings := w.awaitLook(part); len(warnings) != 1 || !sitetest.Warns(part, "does not copy (partition 0 from offset 4)") {
		t.Fatalf("the warnings are %q", warnings)
	}
	w.Logs.Append("t", 0, sitetest.Words("slow producer")...)
	expect(t, w.awaitLook(part), "2 offsets here not copied back", "partition 0 from offset 5")
	restarted := NewWatch(w.env())
	sitetest.Run(t, restarted)
	expect(t, w.awaitLook(restarted), "not copied back", "partition 0 from offset 4") // it reads the marker together with the records
	sitetest.Must(t, w.Source.DeleteTopic("t"))
	if warnings := w.awaitLook(part); len(warnings) > 0 {
		t.Errorf("without the old topic, the warnings are %q", warnings)
	}
}

// Goal: writes into an old log that has shrunk are a warning before it passes the cut again, and a promotion says that a topic has no ID.
// Method: such a topic is recreated, and refilled to the cut. The control is a late look at the intact log.
func TestWatchBelowTheCut(t *testing.T) {
	w := newWorld(t, sitetest.WithoutTopicIDs())
	expect(t, w.promote(mirror.Promote{}).Warnings, "no topic ID for t")
	w.Advance(time.Hour)
	part := NewWatch(w.env())
	sitetest.Run(t, part)
	if warnings := w.awaitLook(part); len(warnings) > 0 {
		t.Fatalf("the warnings are %q", warnings)
	}
	sitetest.Must(t, w.Source.DeleteTopic("t"))
	sitetest.Must(t, w.Source.CreateTopic("t", 2, nil))
	w.Client = w.NewClient()
	w.Produce("t", 0, "x")
	expect(t, w.awaitLook(part), "partition 0 ends at offset 1, before the cut at 3", "`millstream mirror verify old t`", "mirror rm old")
	w.Produce("t", 0, "y z")
	restarted := NewWatch(w.env())
	sitetest.Run(t, restarted)
	for _, p := range []site.Part{part, restarted} {
		expect(t, w.awaitLook(p), "partition 0 differs at offset 2")
	}
}

// Goal: a mirror has not caught up before it has looked at its promoted topics, and a look that fails is a warning instead of a wait.
// Method: a new watch whose source responds or is gone, with and without a topic that is still mirrored.
func TestFirstLook(t *testing.T) {
	for name, tt := range map[string]struct {
		gone, mirrored bool
		warning        string
	}{
		"it responds":           {false, false, "1 offset beyond the cut"},
		"it is gone":            {true, false, "does not respond"},
		"one topic is mirrored": {true, true, "records beyond the cut of t is unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			if sitetest.Progress(NewWatch(w.env())).FirstRefresh {
				t.Error("it is waited for without a promoted topic")
			}
			w.promote(mirror.Promote{Force: true})
			w.Produce("t", 0, "forgotten")
			if tt.mirrored {
				w.Mirror("u", 1, nil)
			}
			env := w.env()
			if tt.gone {
				env.Source = w.NewClient()
				env.Source.Close()
			}
			part := NewWatch(env)
			if !sitetest.Progress(part).FirstRefresh {
				t.Error("it is not waited for")
			}
			sitetest.Run(t, part)
			sitetest.Await(t, "it has looked", func() bool { return !sitetest.Progress(part).FirstRefresh })
			expect(t, part.Warnings(), tt.warning)
		})
	}
}

package copier

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

var compactedTopic = map[string]string{"cleanup.policy": "compact"}

// Goal: only evidence makes a log continuous, and ordinary retention is no doubt. Method: a table for a copy that ends at offset 10.
func TestWhatIsUnproven(t *testing.T) {
	for name, tt := range map[string]struct {
		start, startThere, skippedTo record.Offset
		identified                   bool
		evidence
		want bool
	}{
		"the last record agrees":          {evidence: evidence{recordsHere: true, newestAgrees: true}},
		"only a marker is left":           {startThere: 9, identified: true, evidence: evidence{endAgrees: true}},
		"only a marker, without an ID":    {startThere: 9, evidence: evidence{endAgrees: true}, want: true},
		"only a marker in both":           {start: 9, startThere: 9, evidence: evidence{endAgrees: true}},
		"a marker, but not the records":   {evidence: evidence{recordsHere: true, endAgrees: true}, want: true},
		"an ID and the epoch":             {identified: true, evidence: evidence{recordsHere: true, epochHolds: true}},
		"an old record and the epoch":     {evidence: evidence{recordsHere: true, oldestAgrees: true, epochHolds: true}},
		"only an ID":                      {identified: true, evidence: evidence{recordsHere: true, oldestAgrees: true}, want: true},
		"only the epoch":                  {evidence: evidence{recordsHere: true, epochHolds: true}, want: true},
		"expired there, with an ID":       {startThere: 12, identified: true},
		"expired there, without":          {startThere: 12, want: true},
		"expired up to the end, without":  {startThere: 10, want: true},
		"expired in both":                 {start: 10, startThere: 10},
		"skipped, and not trimmed yet":    {skippedTo: 10, startThere: 10},
		"expired only here":               {start: 10, startThere: 4, want: true},
		"compacted away in both":          {},
		"compacted away here, not there":  {evidence: evidence{recordsThere: true}, want: true},
		"expired in both, and then there": {start: 10, startThere: 12, want: true},
	} {
		s := subject{identified: tt.identified, skippedTo: tt.skippedTo, finding: finding{
			here: mirror.Range{Start: tt.start, End: 10}, there: site.Offsets{Start: tt.startThere}, evidence: tt.evidence,
		}}
		if s.unproven() != tt.want {
			t.Errorf("%s: unproven is %v", name, !tt.want)
		}
	}
}

// Goal: an epoch's end shows a truncation, rules one out, or does neither. Method: a table for a copy that ends at 100, whose checkpoint
// knows that offset 89 had epoch 4.
func TestEpochEnds(t *testing.T) {
	for _, tt := range []struct {
		epoch           record.Epoch
		end, startThere record.Offset
		diverged, holds bool
	}{
		{4, 100, 0, false, true}, {4, 95, 0, false, false}, {4, 89, 0, true, false}, {3, 120, 0, false, false},
		{-1, -1, 0, false, false}, {4, 92, 92, false, false}, {4, 100, 92, false, true},
	} {
		s := subject{epoch: 4, epochEnd: 90, finding: finding{here: mirror.Range{End: 100}, there: site.Offsets{Start: tt.startThere}}}
		if s.epochEnds(tt.epoch, tt.end); s.diverged != tt.diverged || s.epochHolds != tt.holds {
			t.Errorf("%+v: %+v", tt, s.finding)
		}
	}
}

// Goal: when compaction has removed the copy's last batch there, the same log is no doubt, another one stops, and one that cannot be told
// says so for good. Method: each happens while no task runs, and compaction here may have removed the only record that is left to compare.
func TestLastBatchIsGoneThere(t *testing.T) {
	integration.Slow(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		hasIDs, recreated, lacksFirst bool
		written, copied               string
		want                          []Cause
	}{
		"the same, by its ID":     {true, false, true, "b=2 z=1", "1:b=1 2:b=2 3:z=1", nil},
		"the same, by a record":   {false, false, false, "b=2 z=1", "0:a=1 1:b=1 2:b=2 3:z=1", nil},
		"another, by a record":    {false, true, false, "x=1 y=1 y=2 z=1", "0:a=1 1:b=1", []Cause{Diverged}},
		"another, without a sign": {false, true, true, "x=1 y=1 y=2 z=1", "1:b=1 2:y=2 3:z=1", []Cause{Unproven}},
	} {
		t.Run(name, func(t *testing.T) {
			var options []kfake.Opt
			if !tt.hasIDs {
				options = append(options, sitetest.WithoutTopicIDs())
			}
			w := newWorld(t, options...)
			w.Mirror("t", 1, compactedTopic)
			w.write("t", 0, "a=1 b=1")
			if w.copyAndStop("t"); tt.lacksFirst {
				w.Logs.Remove("t", 0, 0)
			}
			if tt.recreated {
				sitetest.Must(t, w.Source.DeleteTopic("t"))
				sitetest.Must(t, w.Source.CreateTopic("t", 1, compactedTopic))
			}
			w.write("t", 0, tt.written)
			w.Source.Compact()
			w.wantObstacles("t", tt.want...)
			for range 2 {
				w.start()
				if w.awaitText("t", 0, tt.copied); tt.want == nil {
					w.awaitState("t", mirror.StateFollowing, "")
					w.awaitNoWarning()
				} else {
					w.awaitWarning("truncated", "--force")
				}
				w.wantObstacles("t", tt.want...)
				w.stop()
				w.Advance(messages.LossTime)
			}
		})
	}
}

// Goal: a truncation is not taken for compaction because the topic's ID is the same. Method: the copy's last batch is gone there, and the
// broker does not know its epoch.
func TestUnknownEpochIsUnproven(t *testing.T) {
	w := newWorld(t)
	w.Mirror("t", 1, compactedTopic)
	w.write("t", 0, "a=1 b=1")
	w.copyAndStop("t")
	w.write("t", 0, "b=2 z=1")
	w.Source.Compact()
	w.wantObstacles("t")
	w.Source.ControlKey(kmsg.OffsetForLeaderEpoch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		w.Source.KeepControl()
		resp := r.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{
			{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{{LeaderEpoch: -1, EndOffset: -1}}},
		}
		return resp, nil, true
	})
	w.wantObstacles("t", Unproven)
}

// Goal: a topic without an ID whose start has passed the copy may be another one, so the copy keeps its records and warns, until its own
// retention has deleted them. Method: it is recreated and trimmed beyond the copy's end while no task runs.
func TestRecreatedAndTrimmedWithoutID(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t, sitetest.WithoutTopicIDs())
	w.Mirror("t", 1, nil)
	w.write("t", 0, "a b")
	w.copyAndStop("t")
	w.recreate("t", 1, "w x y z")
	sitetest.Must(t, w.Source.DeleteRecords("t", 0, 3))
	w.start()
	w.awaitWarning("cannot tell whether t/0 was recreated")
	w.Advance(messages.LossTime)
	w.write("t", 0, "late")
	w.awaitCheckpoint("t", 0, func(c mirror.Checkpoint) bool { return c.End == 5 && c.UnprovenMs != 0 })
	w.wantText("t", 0, "0:a 1:b 3:z 4:late")
	w.wantObstacles("t", Unproven)

	w.Logs.Expire("t", 0, 2)
	w.await("the start follows", func() bool { start, _ := w.Logs.Range("t", 0); return start == 3 })
	w.awaitCheckpoint("t", 0, func(c mirror.Checkpoint) bool { return c.UnprovenMs == 0 })
	w.awaitNoWarning()
	w.wantObstacles("t")
}

// Goal: a topic without an ID that has fewer partitions is a recreated one. Method: all of them are empty, so nothing else shows it.
func TestRecreatedWithFewerPartitions(t *testing.T) {
	w := newWorld(t, sitetest.WithoutTopicIDs())
	w.Mirror("t", 2, nil)
	w.recreate("t", 1, "")
	w.wantObstacles("t", Recreated)
	w.start()
	w.await("it has stopped", func() bool {
		w.Advance(missingTime)
		return sitetest.Warns(w.part, "t has been recreated")
	})
}

// Goal: a recreation that falls between two fetches by name is found. Method: the byte rate delays the next fetch for long, and the broker
// grants no session that could be lost.
func TestRecreatedBetweenFetches(t *testing.T) {
	w := newWorld(t, sitetest.WithoutTopicIDs())
	w.Source.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		w.Source.KeepControl()
		r.(*kmsg.FetchRequest).SessionEpoch = -1
		return nil, nil, false
	})
	w.Mirror("t", 1, nil)
	large := &kgo.Record{Topic: "t", Value: make([]byte, 100_000)}
	sitetest.Must(t, w.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(t.Context(), large).FirstErr())
	w.startIn(w.Env(map[string]string{site.KeyBytesPerSecond: "100", site.KeyRefresh: "86400000"}), noSchemas)
	w.await("it has passed", func() bool { return len(w.Logs.Records("t", 0)) == 1 })
	w.recreate("t", 1, "x y")
	w.Advance(time.Hour)
	w.awaitState("t", mirror.StateStopped, "diverged")
}

// Goal: a divergence stops the partitions of other tasks too, and is known to the one that copies settings and groups, until it ends.
// Method: two tasks, of which only one has a partition with records.
func TestDivergenceReachesOtherTasks(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t, sitetest.WithoutTopicIDs())
	topic := w.Mirror("t", 2, nil)
	w.write("t", 0, "a b")
	var ofEmpty site.Part
	for number := range 2 {
		env := w.Env(nil)
		env.Task.Number, env.Task.Count = number, 2
		if w.startIn(env, noSchemas); env.Owns("t", 1) {
			ofEmpty = w.part
		}
	}
	w.part = ofEmpty
	if w.awaitText("t", 0, "0:a 1:b"); Replaced(w.Stored(), topic) || w.inspect("t").Replaced() {
		t.Fatal("the same log counts as replaced")
	}
	w.recreate("t", 2, "x")
	if w.awaitState("t", mirror.StateStopped, "partition 0 has diverged"); !Replaced(w.Stored(), topic) || !w.inspect("t").Replaced() {
		t.Fatal("another log does not count as replaced")
	}
	w.recreate("t", 2, "a b")
	w.write("t", 1, "late")
	w.awaitText("t", 1, "0:late")
}

// Goal: a record that is erased from the copy is no divergence. Method: a part of the last batch, or all of it, before a task starts.
func TestErasedHere(t *testing.T) {
	t.Parallel()
	for want, erased := range map[string][]record.Offset{"0:a 2:c 3:d": {1}, "0:a 1:b 3:d": {2}, "0:a 3:d": {1, 2}} {
		t.Run(want, func(t *testing.T) {
			w := newWorld(t)
			w.Mirror("t", 1, nil)
			w.write("t", 0, "a")
			producer := w.NewClient(kgo.ManualFlushing())
			for _, value := range []string{"b", "c"} {
				producer.Produce(t.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}, nil)
			}
			sitetest.Must(t, producer.Flush(t.Context()))
			if w.copyAndStop("t"); len(w.Logs.Batches("t", 0)) != 2 {
				t.Fatal("the last two records are not one batch")
			}
			w.Logs.Remove("t", 0, erased...)
			w.wantObstacles("t")
			w.write("t", 0, "d")
			w.start()
			w.awaitText("t", 0, want)
			w.awaitNoWarning()
		})
	}
}

// Goal: an inspection beside a running task does not take an erased record for a marker. Method: a batch is appended just before the read
// of the copy's last offset, which then steps over the erased batch.
func TestErasedAndOvertaken(t *testing.T) {
	w := newWorld(t)
	topic := w.Mirror("t", 1, nil)
	w.write("t", 0, "a")
	w.write("t", 0, "b")
	w.copyAndStop("t")
	w.Logs.Remove("t", 0, 1)
	w.write("t", 0, "c")
	w.Logs.SetHook(func(ctx context.Context, method string, _ mirror.Partition) error {
		if method != "Read" {
			return nil
		}
		w.Logs.SetHook(nil)
		next := mirror.Copy{Partition: topic.Partition(0), End: 2, Frame: slices.Concat(frameRoom[:], []byte(wordBatch(t, 2, "c")))}
		return w.Logs.Copy(ctx, []mirror.Copy{next})[0]
	})
	w.wantObstacles("t")
	w.wantText("t", 0, "0:a 2:c")
}

// recreateUnnoticed has a task copy "a b", and then "y z" of a recreated topic without an ID. The broker grants no session that could be
// lost, and the other log is complete before it handles the next fetch.
func (w *world) recreateUnnoticed() {
	w.t.Helper()
	var pause atomic.Pointer[chan struct{}]
	w.Source.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		w.Source.KeepControl()
		r.(*kmsg.FetchRequest).SessionEpoch = -1
		if paused := pause.Swap(nil); paused != nil {
			w.Source.SleepControl(func() {
				<-*paused // the test learns that the fetch has come
				<-*paused
			})
		}
		return nil, nil, false
	})
	w.Mirror("t", 1, nil)
	w.write("t", 0, "a b")
	w.startIn(w.Env(map[string]string{site.KeyRefresh: "86400000"}), noSchemas)
	w.awaitText("t", 0, "0:a 1:b")
	paused := make(chan struct{})
	defer close(paused)
	pause.Store(&paused)
	paused <- struct{}{}
	w.recreate("t", 1, "w x y z")
}

// Goal: a recreation that no request has shown stops the topic, for good, and keeps its settings from being copied. Method: an inspection,
// the time of a routine examination, and inspections after each cluster has lost the records that differ.
func TestRecreatedUnnoticed(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t, sitetest.WithoutTopicIDs())
	w.recreateUnnoticed()
	w.awaitText("t", 0, "0:a 1:b 2:y 3:z")
	w.wantObstacles("t", Diverged)
	w.await("it has stopped", func() bool {
		w.Advance(maxFetchGap / 100) // a larger step would cause an examination by itself
		return sitetest.Warns(w.part, "partition 0 has diverged")
	})
	w.awaitCheckpoint("t", 0, func(c mirror.Checkpoint) bool { return Cause(c.Stop.Cause) == Diverged })
	w.stop()
	w.Logs.Remove("t", 0, 0, 1) // as compaction does
	w.wantObstacles("t", Diverged)
	sitetest.Must(t, w.Source.DeleteRecords("t", 0, 2))
	w.wantObstacles("t", Diverged)
}

// Goal: routine examinations do not doubt a topic whose records are deleted once they are read, and begin at the batch that the last one
// has compared. Method: a topic without an ID; the offsets of the examinations' fetches.
func TestRoutineExaminations(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t, sitetest.WithoutTopicIDs())
	var mu sync.Mutex
	var probed []int64
	w.Source.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		w.Source.KeepControl()
		mu.Lock()
		defer mu.Unlock()
		if req := r.(*kmsg.FetchRequest); req.MaxWaitMillis == 0 {
			probed = append(probed, req.Topics[0].Partitions[0].FetchOffset)
		}
		return nil, nil, false
	})
	awaitProbes := func(want ...int64) {
		t.Helper()
		w.await(fmt.Sprint("the last probes are at ", want), func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(probed) >= len(want) && slices.Equal(probed[len(probed)-len(want):], want)
		})
	}
	w.Mirror("t", 1, nil)
	w.write("t", 0, "a b")
	w.start()
	awaitProbes(1, 0, 0)
	w.write("t", 0, "c")
	awaitProbes(2, 1, 1)

	deleted, examining := make(chan struct{}), make(chan struct{})
	w.Logs.SetHook(func(ctx context.Context, method string, _ mirror.Partition) error {
		switch method {
		case "Trim": // so the examination finds records only here
			<-ctx.Done()
		case "Ranges":
			<-deleted
		}
		return nil
	})
	w.write("t", 0, "d")
	w.awaitText("t", 0, "0:a 1:b 2:c 3:d")
	sitetest.Must(t, w.Source.DeleteRecords("t", 0, 4))
	w.Source.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		w.Source.DropControl()
		close(examining)
		return nil, nil, false
	})
	close(deleted)
	<-examining
	w.write("t", 0, "e")
	awaitProbes(4, 4, 4)
	w.awaitCheckpoint("t", 0, func(c mirror.Checkpoint) bool { return c.End == 5 && c.UnprovenTo == 0 })
}

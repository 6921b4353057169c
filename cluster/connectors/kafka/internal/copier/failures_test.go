package copier

import (
	"crypto/rand"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// write produces each word as a batch with a fixed time, so that it can be written again.
func (w *world) write(topic string, n int, words string) {
	w.t.Helper()
	c := w.NewClient()
	for _, r := range sitetest.Words(words) {
		one := &kgo.Record{Topic: topic, Partition: int32(n), Key: r.Key, Value: r.Value, Timestamp: time.UnixMilli(r.TimestampMs)}
		sitetest.Must(w.t, c.ProduceSync(w.t.Context(), one).FirstErr())
	}
}

func (w *world) recreate(topic string, partitions int32, words string) {
	w.t.Helper()
	sitetest.Must(w.t, w.Source.DeleteTopic(topic))
	sitetest.Must(w.t, w.Source.CreateTopic(topic, partitions, nil))
	w.write(topic, 0, words)
}

// copyAndStop leaves a task's checkpoint of all that partition 0 has.
func (w *world) copyAndStop(topic string) {
	w.t.Helper()
	end := record.Offset(w.Source.PartitionInfo(topic, 0).HighWatermark)
	w.start()
	w.awaitCheckpoint(topic, 0, func(c mirror.Checkpoint) bool { return c.End == end && c.CompleteMs != 0 })
	w.stop()
}

// wantOthersGoOn proves that the task has had time to do what it must not.
func (w *world) wantOthersGoOn() {
	w.t.Helper()
	if _, exists := w.Logs.Topic("other"); !exists {
		w.Mirror("other", 1, nil)
	}
	before := len(w.Logs.Records("other", 0))
	w.Produce("other", 0, "v")
	w.await("another topic is copied", func() bool { return len(w.Logs.Records("other", 0)) > before })
}

// Goal: an outage shows with a growing lag, leaves the last known lag, and another cluster at the address is not copied. Method: the
// cluster is closed, and one with another ID takes its port.
func TestUnreachableSourceAndAnotherCluster(t *testing.T) {
	w := newWorld(t)
	topic := w.Mirror("t", 1, nil)
	w.Produce("t", 0, "a")
	w.ProduceWith(w.begin("open"), "t", 0, "b c")
	w.Mirror("idle", 1, nil)
	w.start()
	w.awaitState("idle", mirror.StateFollowing, "")
	w.awaitText("t", 0, "0:a")
	w.Source.Close()
	w.awaitState("idle", mirror.StateWaiting, "unreachable")
	w.Advance(time.Minute)
	w.awaitState("idle", mirror.StateWaiting, "unreachable", func(p mirror.TopicProgress) bool { return p.LagMs >= 60_000 })
	w.awaitWarning("unreachable")

	w.awaitCheckpoint("t", 0, func(c mirror.Checkpoint) bool { return c.End == 1 })
	env := w.Env(nil)
	env.Source = nil
	all, err := Inspect(t.Context(), env, []mirror.Topic{topic})
	sitetest.Must(t, err)
	if lag, checked := all[0].Lag(); lag != 2 || w.Now().Sub(checked) < time.Minute || all[0].Partitions[0].CaughtUp() {
		t.Errorf("the last known standing is %+v", all[0])
	}

	_, port, _ := net.SplitHostPort(w.Addresses[0])
	number, _ := strconv.Atoi(port)
	w.Source, err = kfake.NewCluster(kfake.Ports(number), kfake.ClusterID("elsewhere"), kfake.SeedTopics(1, "t", "idle"))
	sitetest.Must(t, err)
	t.Cleanup(w.Source.Close)
	w.write("idle", 0, "foreign")
	w.awaitState("idle", mirror.StateStopped, `leads to the cluster "elsewhere"`)
	w.wantText("idle", 0, "")
	w.wantObstacles("idle", OtherCluster)
}

// Goal: a broker that fails delays only its partitions, and they follow their next leader. Method: one of two closes each connection that
// fetches.
func TestOneBrokerFails(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t, kfake.NumBrokers(2))
	w.Mirror("t", 2, nil)
	for n := range int32(2) {
		sitetest.Must(t, w.Source.MoveTopicPartition("t", n, n))
		w.Produce("t", int(n), "a")
	}
	w.start()
	w.awaitText("t", 0, "0:a")
	w.Source.ControlKey(kmsg.Fetch.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		w.Source.KeepControl()
		if w.Source.CurrentNode() == 0 {
			return nil, net.ErrClosed, true
		}
		return nil, nil, false
	})
	w.awaitState("t", mirror.StateWaiting, "broker 0", func(p mirror.TopicProgress) bool { return p.Partitions == 1 })
	w.Produce("t", 0, "b")
	w.Produce("t", 1, "b")
	w.awaitText("t", 1, "0:a 1:b")
	sitetest.Must(t, w.Source.MoveTopicPartition("t", 0, 1))
	w.awaitText("t", 0, "0:a 1:b")
	w.awaitState("t", mirror.StateFollowing, "", func(p mirror.TopicProgress) bool { return p.Partitions == 2 })
}

// Goal: a denied topic waits with a remedy, alone. Method: a fault that is removed again.
func TestDeniedTopicWaits(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	w.Mirror("t", 1, nil)
	w.Produce("t", 0, "a")
	denial := w.Source.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "t", Err: kerr.TopicAuthorizationFailed, Count: -1})
	w.start()
	w.awaitState("t", mirror.StateWaiting, "Grant the mirror's user READ")
	w.wantOthersGoOn()
	denial.Remove()
	w.awaitText("t", 0, "0:a")
	w.awaitState("t", mirror.StateFollowing, "")
}

// Goal: a deleted or recreated topic stops, also after a restart, and the remedy works. Method: both in turn, with and without topic IDs.
func TestDeletedAndRecreatedTopic(t *testing.T) {
	integration.Slow(t)
	t.Parallel()
	for name, options := range map[string][]kfake.Opt{"with IDs": nil, "without": {sitetest.WithoutTopicIDs()}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, options...)
			w.Mirror("t", 2, nil)
			w.write("t", 0, "a b")
			w.start()
			w.awaitText("t", 0, "0:a 1:b")
			sitetest.Must(t, w.Source.DeleteTopic("t"))
			w.awaitState("t", mirror.StateWaiting, "")
			w.Advance(missingTime)
			w.awaitWarning("t has been deleted", "promote old t --force")
			w.awaitCheckpoint("t", 0, func(c mirror.Checkpoint) bool { return Cause(c.Stop.Cause) == Deleted })
			w.wantObstacles("t", Deleted)
			w.stop()

			sitetest.Must(t, w.Source.CreateTopic("t", 2, nil))
			w.write("t", 0, "v w x y")
			w.write("t", 1, "z")
			sitetest.Must(t, w.Source.DeleteRecords("t", 0, 3)) // so that there is nothing to compare
			w.wantObstacles("t", Recreated)
			w.start()
			w.awaitWarning("t has been recreated", "Delete the topic here")
			w.wantOthersGoOn()
			w.wantText("t", 0, "0:a 1:b")
			w.wantText("t", 1, "")

			w.Logs.Delete("t")
			sitetest.Must(t, w.Logs.Create(t.Context(), []mirror.NewTopic{{Name: "t", Partitions: 2, Origin: mirror.Origin{Mirror: "old"}}})[0])
			w.awaitText("t", 0, "3:y")
			w.awaitNoWarning()
		})
	}
}

// Goal: a truncation stops the topic, also once the log has grown again and has lost the evidence, and only the same records end that.
// Method: a shorter log takes the place of the copied one while the task runs.
func TestTruncationStopsUntilProof(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t, sitetest.WithoutTopicIDs())
	w.Mirror("t", 2, nil)
	w.write("t", 0, "a b c")
	w.start()
	w.awaitText("t", 0, "0:a 1:b 2:c")
	w.recreate("t", 2, "a b")
	w.awaitState("t", mirror.StateStopped, "partition 0 has diverged", func(p mirror.TopicProgress) bool { return p.Partitions == 2 })
	w.awaitCheckpoint("t", 0, func(c mirror.Checkpoint) bool { return Cause(c.Stop.Cause) == Diverged })
	w.stop()

	w.write("t", 0, "x y z")
	w.write("t", 1, "sibling")
	sitetest.Must(t, w.Source.DeleteRecords("t", 0, 4))
	w.start()
	w.wantOthersGoOn()
	w.awaitWarning("truncated")
	w.wantObstacles("t", Diverged)
	w.wantText("t", 0, "0:a 1:b 2:c")
	w.wantText("t", 1, "")

	w.stop()
	w.recreate("t", 2, "a b c d")
	w.wantObstacles("t")
	w.start()
	w.awaitText("t", 0, "0:a 1:b 2:c 3:d")
	w.awaitNoWarning()
}

// Goal: a log that was cut and has grown past the copy while no task ran is found. Method: other records at the last record, and at the
// marker after it.
func TestDivergenceAfterARestart(t *testing.T) {
	t.Parallel()
	for name, rewrite := range map[string]func(*world){
		"a record": func(w *world) {
			w.write("t", 0, "other")
			w.transact("t", "x", kgo.TryAbort)
			w.write("t", 0, "y z")
		},
		"a marker": func(w *world) { w.write("t", 0, "a x y z") },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, sitetest.WithoutTopicIDs())
			w.Mirror("t", 1, nil)
			w.write("t", 0, "a")
			w.transact("t", "aborted", kgo.TryAbort)
			w.copyAndStop("t")
			w.wantObstacles("t")
			w.recreate("t", 1, "")
			rewrite(w)
			w.wantObstacles("t", Diverged)
			w.start()
			w.awaitState("t", mirror.StateStopped, "diverged")
			w.wantText("t", 0, "0:a")
		})
	}
}

// Goal: the leader epochs find a truncation that the last batch does not show. Method: the broker says that the stored epoch ends early.
func TestDivergenceByEpoch(t *testing.T) {
	w := newWorld(t)
	w.Mirror("t", 1, nil)
	w.write("t", 0, "a b c")
	w.copyAndStop("t")
	w.write("t", 0, "d")
	w.Source.ControlKey(kmsg.OffsetForLeaderEpoch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		w.Source.KeepControl()
		resp := r.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{
			{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{{EndOffset: 2}}},
		}
		return resp, nil, true
	})
	w.wantObstacles("t", Diverged)
	w.start()
	w.awaitState("t", mirror.StateStopped, "at offset 2 or before")
	w.wantText("t", 0, "0:a 1:b 2:c")
}

// Goal: what retention takes before it is copied is counted once, for good, and is a warning for a while. Method: also for a partition
// that was empty when the task last ran.
func TestMissedOffsets(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	w.Mirror("t", 2, nil)
	w.write("t", 0, "a")
	w.copyAndStop("t")
	w.write("t", 0, "b c d")
	w.write("t", 1, "x y")
	sitetest.Must(t, w.Source.DeleteRecords("t", 0, 3))
	sitetest.Must(t, w.Source.DeleteRecords("t", 1, 1))
	missed := func(p mirror.TopicProgress) bool { return p.Missed == 3 && p.Partitions == 2 }
	for range 2 {
		w.start()
		w.awaitText("t", 0, "3:d")
		w.awaitText("t", 1, "1:y")
		w.awaitState("t", mirror.StateFollowing, "", missed)
		w.awaitWarning("deleted 2 offsets of t/0")
		w.stop()
	}
	w.Advance(messages.LossTime)
	w.start()
	w.awaitState("t", mirror.StateFollowing, "", missed)
	w.awaitNoWarning()
	w.wantObstacles("t")
}

// Goal: a lag beyond delete.retention.ms is a lasting warning and an obstacle. Method: compaction during a pause of two days.
func TestMissedTombstones(t *testing.T) {
	w := newWorld(t)
	w.Mirror("t", 1, map[string]string{"cleanup.policy": "compact"})
	w.write("t", 0, "k=1")
	w.copyAndStop("t")
	w.write("t", 0, "j=1 j=2 last=3")
	w.Source.Compact()
	w.wantObstacles("t")
	w.Advance(2 * defaultTombstoneTime)
	w.wantObstacles("t", Tombstones)
	for range 2 {
		w.start()
		w.awaitText("t", 0, "0:k=1 2:j=2 3:last=3")
		w.awaitWarning("tombstones may be missing", "--force")
		w.wantObstacles("t", Tombstones)
		w.stop()
	}
}

// Goal: a promotion sees tombstones that were missed after it began, and is not refused for a lag that has lost none. Method: its
// environment is from before a pause of ten seconds, in a topic that keeps tombstones for one.
func TestMissedTombstonesDuringAPromotion(t *testing.T) {
	t.Parallel()
	for words, want := range map[string]int{"j=1 j=2 last=3": 1, "j=1 i=2 last=3": 0} {
		t.Run(words, func(t *testing.T) {
			w := newWorld(t)
			topic := w.Mirror("t", 1, map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "1000"})
			w.write("t", 0, "k=1")
			w.copyAndStop("t")
			promotion := w.Env(nil)
			w.write("t", 0, words)
			w.Source.Compact()
			w.Advance(10 * time.Second)
			w.start()
			w.await("it has caught up", func() bool { _, end := w.Logs.Range("t", 0); return end == 4 })
			all, err := Inspect(t.Context(), promotion, []mirror.Topic{topic})
			if sitetest.Must(t, err); len(all[0].Obstacles) != want {
				t.Errorf("the obstacles are %v", all[0].Obstacles)
			}
		})
	}
}

// Goal: a batch above 10 MiB stops its partition at its offset, until it is gone. Method: one between two records.
func TestOversizedBatch(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	w.Mirror("t", 2, map[string]string{"max.message.bytes": "20000000"})
	w.Produce("t", 0, "a")
	large := &kgo.Record{Topic: "t", Value: make([]byte, mirror.MaxBatchBytes)}
	_, _ = rand.Read(large.Value)
	c := w.NewClient(kgo.ProducerBatchMaxBytes(20_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	sitetest.Must(t, c.ProduceSync(t.Context(), large).FirstErr())
	w.Produce("t", 0, "c")
	w.start()
	w.awaitState("t", mirror.StateStopped, "the batch at offset 1 has", func(p mirror.TopicProgress) bool { return p.Partitions == 1 })
	w.Produce("t", 1, "x")
	w.awaitText("t", 1, "0:x")
	w.awaitText("t", 0, "0:a")
	w.wantObstacles("t", Uncopyable)
	sitetest.Must(t, w.Source.DeleteRecords("t", 0, 2))
	w.awaitText("t", 0, "2:c")
	w.awaitState("t", mirror.StateFollowing, "", func(p mirror.TopicProgress) bool { return p.Partitions == 2 && p.Missed == 1 })
}

// serve answers fetches with bytes for t/0, until the result is called.
func (w *world) serve(batches []byte) (end func()) {
	var ended atomic.Bool
	id := w.Source.TopicInfo("t").TopicID
	w.Source.ControlKey(kmsg.Fetch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		if w.Source.KeepControl(); ended.Load() {
			return nil, nil, false
		}
		resp, p := r.ResponseKind().(*kmsg.FetchResponse), kmsg.NewFetchResponseTopicPartition()
		p.HighWatermark, p.LastStableOffset, p.LogStartOffset, p.RecordBatches = 1, 1, 0, batches
		resp.Topics = []kmsg.FetchResponseTopic{{Topic: "t", TopicID: id, Partitions: []fetchedPartition{p}}}
		return resp, nil, true
	})
	return func() { ended.Store(true) }
}

// Goal: a batch in an old format, a damaged one and an undecodable one stop their partition, also after a restart, until the broker serves
// a good one. Method: the broker's responses are replaced.
func TestUnreadableBatches(t *testing.T) {
	t.Parallel()
	for why, spoil := range map[string]func(record.Batch){
		"has message format 1": func(b record.Batch) { b[16] = 1 },
		"is damaged":           func(b record.Batch) { b[len(b)-2]++ },
		"cannot be decoded":    func(b record.Batch) { b[22] = 1; b.StampProducer(record.NoProducer, -1, record.NoSequence) },
	} {
		t.Run(why, func(t *testing.T) {
			w := newWorld(t)
			topic := w.Mirror("t", 1, nil)
			w.Produce("t", 0, "a")
			b := wordBatch(t, 0, "a")
			spoil(b)
			end := w.serve(b)
			w.wantObstacles("t", Uncopyable)
			w.start()
			w.awaitWarning("t/0", "the batch at offset 0 "+why)
			w.awaitCheckpoint("t", 0, func(c mirror.Checkpoint) bool { return c.Stop.Cause != "" })
			w.stop()
			if known := mirror.LastKnown(w.Stored(), []mirror.Topic{topic}, w.Now()); known[0].State != mirror.StateStopped {
				t.Errorf("the last known progress is %+v", known)
			}
			w.start()
			w.awaitWarning(why)
			end()
			w.Advance(maxRefetchDelay)
			w.awaitText("t", 0, "0:a")
			w.awaitNoWarning()
		})
	}
}

// Goal: a broker that has offsets and returns none of them shows in the status. Method: its responses are replaced with empty ones.
func TestStalledPartitionIsVisible(t *testing.T) {
	w := newWorld(t)
	w.Mirror("t", 1, nil)
	w.Produce("t", 0, "a")
	end := w.serve(nil)
	w.start()
	w.await("the stall is a warning", func() bool {
		w.Advance(time.Second)
		return sitetest.Warns(w.part, "returns no records of t/0 from offset 0")
	})
	end()
	w.awaitText("t", 0, "0:a")
	w.awaitNoWarning()
}

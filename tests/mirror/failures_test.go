//go:build integration && linux

package mirror

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// mirrored returns a topic for a failure and a bystander, when both are copied.
func (w *world) mirrored(settings ...string) (topic, bystander string) {
	w.t.Helper()
	topic, bystander = w.topic("orders", settings...), w.topic("bystander")
	w.add()
	w.awaitEqual(w.source, topic, bystander)
	w.awaitHealthy()
	return topic, bystander
}

// staysStopped checks that a topic has stopped for a reason, and keeps its records while a bystander goes on, also with a new task.
func (w *world) staysStopped(topic, bystander, reason string, had []printed) {
	w.t.Helper()
	for range 2 {
		w.awaitProblem(reason)
		w.awaitState(topic, mirror.StateStopped)
		w.follows(bystander)
		w.stillHas(topic, had)
		w.run("mirror", "pause", "old")
		w.run("mirror", "resume", "old")
	}
	w.rejectsWrites(topic)
	w.refuses(topic, "mirror", "promote", "old", topic, "--wait", "2s")
}

// Goal: a recreated topic stops, and its remedy works. Method: the new topic is longer than the old one.
func TestFailureRecreated(t *testing.T) {
	w := newWorld(t)
	topic, bystander := w.mirrored()
	had := w.print(topic)
	w.source.delete(topic)
	eventually(t, func() error { _, err := w.source.admin.CreateTopic(inTime(t), partitions, 1, nil, topic); return err })
	eventually(t, func() error { // the broker learns of it after the controller
		return differ("the highest end offset", slices.Max(w.source.ends(topic)), 0)
	})
	w.source.write(25, topic)
	w.staysStopped(topic, bystander, "recreated.*Delete the topic here", had)
	if r := w.try("mirror", "verify", "old", topic); r.code == 0 {
		t.Error(r.text)
	}
	w.run("topic", "delete", topic, "--yes")
	w.follows(topic)
	w.awaitHealthy()
}

// Goal: the copy of a deleted topic stays, with a warning. Method: it is then promoted, as the warning says.
func TestFailureDeleted(t *testing.T) {
	w := newWorld(t)
	topic, bystander := w.mirrored()
	had := w.print(topic)
	w.source.delete(topic)
	w.staysStopped(topic, bystander, "deleted in the other cluster.*promote old "+topic+" --force", had)
	w.promote(topic, "--force")
	w.stillHas(topic, had)
	w.write(1, topic)
	w.awaitHealthy()
}

// Goal: records that the source deletes before they are copied are counted. Method: a trim while the mirror is paused.
func TestFailureRetention(t *testing.T) {
	w := newWorld(t)
	topic, _ := w.mirrored()
	w.run("mirror", "pause", "old")
	w.source.write(20, topic)
	check(t, w.source.trim(topic, 17))
	w.run("mirror", "resume", "old")
	w.follows(topic)
	w.awaitProblem(fmt.Sprintf("deleted %d offsets", 7*partitions))
	check(t, differ("missed", w.awaitState(topic, mirror.StateFollowing).Missed, 7*partitions))
	check(t, lacks(w.run("mirror", "promote", "old"), fmt.Sprintf("lacks %d offsets", 7*partitions)))
}

// Goal: a copy that may lack a tombstone says so, and only --force promotes it. Method: Kafka removes one while the mirror is paused.
func TestFailureTombstones(t *testing.T) {
	w := newWorld(t)
	topic, _ := w.mirrored("cleanup.policy=compact", "segment.ms=1", "delete.retention.ms=3000", "min.compaction.lag.ms=2592000000")
	w.run("mirror", "pause", "old")
	w.source.produce([]*kgo.Record{{Topic: topic, Key: []byte("key-5"), Timestamp: yesterday}})
	w.source.alter(topic, "min.compaction.lag.ms", "0")
	w.source.alter(topic, "min.cleanable.dirty.ratio", "0.01")
	hasKey := func(all []printed) bool {
		return slices.ContainsFunc(all, func(r printed) bool { return r.Partition == 0 && r.Key == "key-5" })
	}
	w.compact(topic, func(left []printed) bool { return !hasKey(left) })
	w.run("mirror", "resume", "old")
	w.awaitProblem("tombstones may be missing")
	eventually(t, func() error { return differ("the ends", w.ends(topic), w.source.ends(topic)) })
	check(t, differ("the copy has the deleted key", hasKey(w.print(topic)), true))
	check(t, differ("the verdict", parse[mirror.Verification](w.nodes, exitFailure, "mirror", "verify", "old", topic).Topics[0].Verdict,
		mirror.Differs))
	w.refuses("tombstones", "mirror", "promote", "old", topic)
	check(t, lacks(w.run("mirror", "promote", "old", topic, "--force"), "tombstones"))
	w.write(1, topic)
}

// Goal: a batch above 10 MiB stops only its partition, and is named. One that is merely large is copied. Method: one of each; then the
// remedy, which deletes the batch in the source.
func TestFailureLargeBatch(t *testing.T) {
	w := newWorld(t)
	topic, _ := w.mirrored("max.message.bytes=20000000")
	for _, size := range []int{9 << 20, 11 << 20} {
		value := make([]byte, size)
		for i := 0; i < size; i += copy(value[i:], rand.Text()) {
		}
		w.source.produce([]*kgo.Record{{Topic: topic, Partition: 1, Value: value}}, kgo.ProducerBatchMaxBytes(20_000_000),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
	w.source.write(5, topic)
	w.awaitProblem(topic + `/1 cannot be copied further.*offset 11\b`)
	eventually(t, func() error { return differ("the ends", w.ends(topic), []int64{15, 11, 15}) })
	w.refuses(topic, "mirror", "promote", "old", "--wait", "2s")
	check(t, w.source.trim(topic, 12))
	w.follows(topic)
	w.awaitState(topic, mirror.StateFollowing)
}

// oldMessage is a record in format 1, which Kafka wrote before 0.11.
func oldMessage(offset int64) []byte {
	const sizeAt, checksumAt, bodyAt = 8, 12, 16
	b := (&kmsg.MessageV1{Offset: offset, Magic: 1, Timestamp: yesterday.UnixMilli(), Value: []byte("old")}).AppendTo(nil)
	binary.BigEndian.PutUint32(b[sizeAt:], uint32(len(b)-checksumAt))
	binary.BigEndian.PutUint32(b[checksumAt:], crc32.ChecksumIEEE(b[bodyAt:]))
	return b
}

// Goal: records that predate format 2 stop only their partition, and the dry run foretells it. Method: a planted segment.
func TestFailureOldFormat(t *testing.T) {
	w := newWorld(t)
	check(t, w.kafka.Plant(w.prefix+"orders", 0, 0, slices.Concat(oldMessage(0), oldMessage(1))))
	topic := w.topic("orders")
	check(t, differ("the planted ends", w.source.ends(topic), []int64{12, 10, 10}))
	w.refuses("predate format 2", w.addCommand(append(w.kafka.readOnly(), "--dry-run")...)...)
	w.add("--no-check")
	w.awaitProblem(topic + `/0 cannot be copied further.*offset 0\b`)
	eventually(t, func() error { return differ("the ends", w.ends(topic), []int64{0, 10, 10}) })
	check(t, w.source.trim(topic, 2))
	w.follows(topic)
}

// Goal: a batch that begins below the copy's end is not copied twice. Method: Kafka's log starts inside a compressed batch, which it
// returns whole.
func TestFailureBatchBelowEnd(t *testing.T) {
	w := newWorld(t)
	topic := w.source.create(w.prefix + "orders")
	w.source.produce(records(topic, 100), kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerLinger(limit/100))
	check(t, w.source.trim(topic, 60))
	w.add()
	w.follows(topic)
	check(t, differ("the first offset", w.print(topic)[0].Offset, 60))
	check(t, differ("missed", w.awaitHealthy().Missed, 0))
}

// Goal: the topics of a removed mirror stay read-only, until it is added again or they are promoted. Method: both.
func TestFailureRemoved(t *testing.T) {
	w := newWorld(t)
	topic, _ := w.mirrored()
	check(t, lacks(w.run("mirror", "rm", "old"), "stay read-only"))
	w.awaitProblem("removed")
	w.rejectsWrites(topic)
	w.source.write(5, topic)
	w.add()
	w.follows(topic)
	w.run("mirror", "rm", "old")
	w.refuses("--force", "mirror", "promote", "old")
	check(t, differ("the cut", w.promote("--force")[topic].Cut, w.source.ends(topic)))
	w.write(1, topic)
}

// Goal: a mirror waits for a source that is down, and stops the topics of which that has lost records. Method: Kafka is killed twice. The
// second time two topics lose their last batch, as with a lost page cache, and one grows past the copy's end before the mirror looks.
func TestSourceCrashes(t *testing.T) {
	t.Parallel()
	w := worldOf(ownKafka(t), oneNode(t))
	regrown := w.topic("regrown")
	shorter, bystander := w.mirrored()
	w.kafka.Kill()
	first := w.awaitProblem("unreachable|no connection")
	w.awaitStatus(func(s mirror.Status) error {
		if s.LagMs == nil || first.LagMs == nil || *s.LagMs <= *first.LagMs || s.CaughtUp {
			first = s
			return errors.New("the lag does not grow")
		}
		return nil
	})
	w.refuses("--force", "mirror", "promote", "old", "--wait", "2s")
	check(t, w.kafka.Restart())
	sizes := map[string]int64{}
	for _, topic := range []string{shorter, regrown} {
		info, err := os.Stat(w.kafka.Segment(topic, 0, 0))
		check(t, err)
		sizes[topic] = info.Size()
	}
	w.follows(shorter, regrown, bystander)
	w.awaitHealthy()

	had := map[string][]printed{shorter: w.print(shorter), regrown: w.print(regrown)}
	w.run("mirror", "pause", "old")
	w.kafka.Kill()
	for topic, size := range sizes {
		check(t, os.Truncate(w.kafka.Segment(topic, 0, 0), size))
	}
	check(t, w.kafka.Restart())
	check(t, differ("the ends after the crash", w.source.ends(shorter), []int64{10, 15, 15}))
	w.source.produce(slices.DeleteFunc(records(regrown, 20), func(r *kgo.Record) bool { return r.Partition != 0 }))
	w.run("mirror", "resume", "old")
	for topic := range had {
		w.staysStopped(topic, bystander, "topic "+topic+" is stopped: it has been truncated", had[topic])
	}
}

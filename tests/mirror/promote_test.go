//go:build integration && linux

package mirror

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// Goal: a promotion waits for the producers, takes the groups' last offsets, can be repeated, and reports a forgotten producer. Method:
// one of two topics is promoted first.
func TestPromote(t *testing.T) {
	w := newWorld(t)
	topic, other := w.mirrored()
	stop := w.source.keepWriting(topic)
	w.refuses("producers still write", "mirror", "promote", "old", topic, "--wait", "3s")
	w.rejectsWrites(topic)
	stop()
	group := w.prefix + "billing"
	w.source.commit(group, offsetsAt(topic, 12, "last"))
	first := w.promote(topic)
	check(t, differ("the promotion", first, map[string]mirror.PromotedTopic{topic: {Name: topic, Cut: w.source.ends(topic)}}))
	got, err := w.committed(group)
	want, wantErr := w.source.committed(group)
	check(t, cmp.Or(err, wantErr, differ("the group's offsets", got, want)))
	w.awaitEqual(w.source, topic)
	w.write(5, topic)
	w.follows(other)
	w.rejectsWrites(other)

	for range 2 {
		again := w.promote()
		check(t, differ("the repeated promotion", again[topic], mirror.PromotedTopic{Name: topic, Cut: first[topic].Cut, Already: true}))
		w.write(1, other)
	}
	w.awaitHealthy()

	had := w.print(topic)
	w.source.write(2, topic)
	w.awaitProblem("a producer was forgotten", fmt.Sprintf("%d offsets", 2*partitions), fmt.Sprint("from offset ", first[topic].Cut[0]))
	w.stillHas(topic, had)
	w.allowWrites()
	w.refuses("end at the cut", "mirror", "promote", "old", topic, "--reverse", "--wait", "2s")
}

// Goal: --force needs no source, and prints the last known lag. Method: Kafka is killed while a byte rate holds the copy back.
func TestSourceIsLost(t *testing.T) {
	t.Parallel()
	w := worldOf(ownKafka(t), oneNode(t))
	topic, group := w.source.create(w.prefix+"orders"), w.prefix+"billing"
	const each = 40_000
	w.source.produce(records(topic, each), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(8<<10))
	w.source.commit(group, offsetsAt(topic, each, ""))
	original := w.source.print(topic)
	w.add("--rate", "50KiB")
	eventually(t, func() error {
		offsets, err := w.admin.FetchOffsets(inTime(t), group)
		return cmp.Or(err, differ("the group has an offset", offsets[topic][0].At > 0, true))
	})
	w.kafka.Kill()
	w.awaitProblem("unreachable|no connection")

	promoted := w.promote("--force")[topic]
	copied, lost := splitAt(original, promoted.Cut)
	w.stillHas(topic, copied)
	if !promoted.Forced || promoted.LagRecords != int64(len(lost)) || len(lost) == 0 || promoted.LagKnownMs == 0 {
		t.Errorf("%d records are lost, and the result is %+v", len(lost), promoted)
	}
	offsets, err := w.admin.FetchOffsets(inTime(t), group)
	check(t, err)
	for p, end := range promoted.Cut {
		if at := offsets[topic][int32(p)].At; at > end {
			t.Errorf("the group would skip the offsets from %d to %d", end, at)
		}
	}
	w.write(1, topic)
	w.awaitProblem("mirror rm old")
	w.run("mirror", "rm", "old")
	w.run("cluster", "health")
}

// Goal: the way back keeps offsets until the log here has a gap, and from then on translates those of groups. Method: plain records, then
// transactions, with a restart of the task; a group reads in each cluster in turn.
func TestPromoteReverse(t *testing.T) {
	w := newWorld(t)
	topic, group := w.source.create(w.prefix+"orders"), w.prefix+"billing"
	before, plain := records(topic, 10), records(topic, 10)
	w.source.produce(before)
	w.source.consume(group, before)
	w.addTwoWay()
	check(t, differ("reversed", w.promote("--reverse")[topic].Reverse, true))
	w.produce(plain)
	w.source.awaitEqual(w.side, topic)
	check(t, differ("shifted", w.awaitState(topic, mirror.StateReversed).Shifted, false))

	committed, unread := records(topic, 5), records(topic, 5)
	w.begin(records(topic, 3))(kgo.TryAbort)
	w.begin(committed)(kgo.TryCommit)
	w.consume(group, slices.Concat(plain, committed))
	w.run("mirror", "pause", "old")
	w.begin(unread)(kgo.TryCommit)
	w.refuses("not copied back yet", "mirror", "promote", "old", "--end-reverse")
	w.run("mirror", "resume", "old")
	w.awaitStatus(func(s mirror.Status) error { return differ("shifted", topicIn(s, topic).Shifted, true) })
	w.endReverse()

	check(t, differ("the records in Kafka", payloadsOf(w.source.print(topic)), valuesOf(slices.Concat(before, plain, committed, unread))))
	w.source.consume(group, unread)
}

// Goal: the way back is refused where it cannot work, and stops when somebody else writes to the old topic. Method: a user that may only
// read; then one that may write, and a forgotten producer.
func TestPromoteReverseRefused(t *testing.T) {
	w := newWorld(t)
	topic, _ := w.mirrored()
	w.refuses("may not write", "mirror", "promote", "old", "--reverse")
	w.rejectsWrites(topic)
	w.allowWrites()
	w.promote("--reverse")
	w.write(5, topic)
	w.source.awaitEqual(w.side, topic)
	w.source.write(1, topic)
	w.awaitProblem("written by others")
	had := w.source.print(topic)
	w.write(5, topic)
	w.refuses("not complete", "mirror", "promote", "old", "--end-reverse")
	w.promote("--end-reverse", "--force")
	w.source.stillHas(topic, had)
}

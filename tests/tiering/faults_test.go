//go:build integration

package tiering

import (
	"cmp"
	"errors"
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/tests/harness"
)

var outage = flag.Duration("outage", 5*time.Second, "how long the object store is away at least")

// Goal: while the store is away, producers and tail readers go on, also in the fetch session of a reader that waits for the store; health
// says why; nothing is lost. Method: switch the proxy off, and write and read in turns.
func TestOutage(t *testing.T) {
	b := newBucket(t)
	n := b.connect(t, harness.StartServer(t, t.TempDir(), b.options()...))
	h := newHistory(t, n, 1, "old", "tail")
	h.write(t, n)
	b.SetDown(true)
	from, starts := h.end, map[string]map[int32]kgo.Offset{"old": {}, "tail": {}}
	for p := range int32(partitions) {
		starts["old"][p], starts["tail"][p] = kgo.NewOffset().At(0), kgo.NewOffset().At(int64(from))
	}
	session, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka()), kgo.ConsumePartitions(starts))
	check(t, err)
	defer session.Close()
	stream := n.client.Consumer()
	defer stream.Close()
	check(t, errors.Join(stream.Assign(limited(t), "old", client.FromOffset(0)), stream.Assign(limited(t), "tail", client.FromOffset(from))))
	expect := func(want []row) {
		t.Helper()
		kafka, grpc := &scan{last: h.end - 1}, &scan{last: h.end - 1}
		check(t, errors.Join(kafka.pollKafka(limited(t), session), grpc.poll(limited(t), stream)))
		check(t, errors.Join(compare(kafka.rows, want), compare(grpc.rows, want)))
	}
	const rounds = 50
	pace := time.NewTicker(*outage / rounds)
	defer pace.Stop()
	for range rounds {
		<-pace.C
		before := len(h.all)
		h.writeRound(t, n.client.ProduceAsync, true)
		expect(h.all[before:])
	}
	n.awaitHealth(t, `"health":"bad"`, "remote reads fail", "not uploaded", b.url)
	logs, err := n.client.DescribeLogs(limited(t), "old")
	if err != nil || logs[0].Start != 0 || logs[0].NewestMs != h.timestampMs(146) {
		t.Errorf("description during the outage: %+v (%v)", logs, err)
	}
	n.awaitOffsets(t, earliestLocal, 0, h.tiered...).Each(func(o kadm.ListedOffset) {
		if o.Offset > int64(from) {
			t.Errorf("records were dropped without an upload: %+v", o)
		}
	})

	b.SetDown(false)
	expect(h.all)
	n.awaitOffsets(t, earliestLocal, from+1, h.tiered...)
	n.awaitHealth(t, `"health":"ok"`)
	check(t, h.read(limited(t), n, "kafka_committed", "tail"))
}

// Goal: a missing or damaged object stops every reader with an error that names it, and is no damage of the replica. This is also the
// negative control of the other tests: the nodes do not have these records. Method: spoil one object, read, put it back, read again.
func TestDamage(t *testing.T) {
	b, dir := newBucket(t), t.TempDir()
	n := b.connect(t, harness.StartServer(t, dir, b.options()...))
	h := newHistory(t, n, 1, "missing", "damaged")
	// The streams of this topic index its records while they are local, and meet the damage only when they deliver.
	check(t, n.client.Queue("damaged", "early").Create(limited(t), client.QueueConfig{}))
	h.write(t, n)
	each(t, h.tiered, func(t *testing.T, topic string) {
		ctx := limited(t)
		key, intact := b.secondSegment(t, n, topic)
		if topic == "missing" {
			check(t, b.direct.Delete(ctx, key))
		} else {
			spoiled := slices.Clone(intact)
			spoiled[100] ^= 1
			check(t, objectstore.PutBytes(ctx, b.direct, key, spoiled))
		}
		each(t, protocolNames, func(t *testing.T, name string) {
			want := key
			if protocols[name].codeOnly {
				want = "corrupt"
			}
			if err := h.read(ctx, n, name, topic); err == nil || ctx.Err() != nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %s", err, want)
			}
		})
		if health := n.awaitHealth(t, "remote damage", key); strings.Contains(health, `"damage"`) || !strings.Contains(n.Log(), key) {
			t.Errorf("the replica counts as damaged, or the log does not name the object:\n%s\n%s", health, n.Log())
		}
		check(t, objectstore.PutBytes(ctx, b.direct, key, intact))
	})
	h.writeRound(t, n.client.ProduceAsync, true)
	n.awaitHealth(t, `"health":"ok"`)
	each(t, h.tiered, func(t *testing.T, topic string) { check(t, h.read(limited(t), n, "kafka_committed", topic)) })
}

// secondSegment returns that object of partition 0.
func (b *bucket) secondSegment(t *testing.T, n *node, topic string) (key string, content []byte) {
	described, err := n.client.Topic(limited(t), topic)
	check(t, err)
	var objects []objectstore.Object
	for o, err := range b.direct.List(limited(t), "") {
		if check(t, err); strings.Contains(o.Key, record.TopicPartition{Topic: described.ID}.String()+"/") {
			objects = append(objects, o)
		}
	}
	slices.SortFunc(objects, func(a, b objectstore.Object) int { return cmp.Compare(a.Key, b.Key) })
	key, content = objects[1].Key, make([]byte, objects[1].Size)
	check(t, b.direct.Get(limited(t), key, 0, content))
	return key, content
}

//go:build node || integration

package cluster

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

// eagerTiering uploads and releases everything within seconds.
const eagerTiering = "remote.storage.enable=true segment.bytes=4096 segment.ms=1000 local.retention.ms=1 file.delete.delay.ms=2000 "

// tieredNodes is a cluster in fake time with an object store and the topic t.
type tieredNodes struct {
	*trio
	store   *objectstoretest.Memory
	others  map[int]*objectstoretest.Memory // of the nodes that start with another store, or none
	client  *kgo.Client
	written map[int32][][]byte // by partition and offset
}

func withTiering(t *testing.T, size int, test func(w *tieredNodes)) {
	w := &tieredNodes{store: &objectstoretest.Memory{}, others: map[int]*objectstoretest.Memory{}, written: map[int32][][]byte{}}
	operate(t, size, func(nodes *trio) {
		w.trio, w.client = nodes, nodes.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
		defer w.client.Close()
		test(w)
	}, func(n int, c *Config) {
		store, other := w.others[n]
		if !other {
			store = w.store
		}
		if store != nil {
			c.ObjectStore = ObjectStore{URL: "mem://store", Drivers: []objectstore.Driver{store.Driver()}}
		}
	})
}

func (w *tieredNodes) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *tieredNodes) restart(n int, store *objectstoretest.Memory) {
	w.stop(n)
	w.others[n] = store
	w.start(n)
}

// alter sets "key=value" pairs, of which the last wins, and returns the error's message.
func (w *tieredNodes) alter(pairs string) string {
	w.t.Helper()
	var changes []kadm.AlterConfig
	for _, pair := range strings.Fields(pairs) {
		key, value, _ := strings.Cut(pair, "=")
		changes = slices.DeleteFunc(changes, func(c kadm.AlterConfig) bool { return c.Name == key })
		changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
	}
	responses, err := kadm.NewClient(w.client).AlterTopicConfigs(w.t.Context(), changes, "t")
	w.must(err)
	return responses[0].ErrMessage
}

func (w *tieredNodes) set(pairs string) {
	w.t.Helper()
	if message := w.alter(pairs); message != "" {
		w.t.Fatal(message)
	}
}

func (w *tieredNodes) partitions() int { return len(w.member(1).table.Load().Topics["t"].Partitions) }

// write appends n batches of one record to each partition.
func (w *tieredNodes) write(n, size int) {
	w.t.Helper()
	for range n {
		var records []*kgo.Record
		for p := range int32(w.partitions()) {
			value := marked(uint64(len(w.written[p])), size)
			w.written[p], records = append(w.written[p], value), append(records, &kgo.Record{Partition: p, Value: value})
		}
		w.must(w.client.ProduceSync(w.t.Context(), records...).FirstErr())
	}
}

// replica returns node n's replica of a partition.
func (w *tieredNodes) replica(n, p int) *directory.Replica {
	m := w.member(n)
	return m.directory.Residents().At(record.TopicPartition{Topic: m.table.Load().Topics["t"].ID, Partition: record.Partition(p)})
}

// awaitViews waits until a fact holds for node 1's replica of each partition.
func (w *tieredNodes) awaitViews(what string, fact func(*segment.View) bool) {
	w.t.Helper()
	for p := range w.partitions() {
		w.within(2*time.Minute, what, func() (any, bool) {
			v := w.replica(1, p).View()
			return v, v != nil && fact(v)
		})
	}
}

func (w *tieredNodes) end() record.Offset { return record.Offset(len(w.written[0])) }

func (w *tieredNodes) awaitReleased() {
	w.t.Helper()
	w.awaitViews("the release of all records", func(v *segment.View) bool { return v.LogStart == w.end() })
}

// objects lists the segments and pages.
func (w *tieredNodes) objects() []string {
	return slices.DeleteFunc(w.store.Keys(), func(key string) bool { return !strings.Contains(key, "/topics/") })
}

func (w *tieredNodes) awaitObjects(count int) {
	w.t.Helper()
	w.within(3*time.Minute, "the number of objects", func() (any, bool) { return w.objects(), len(w.objects()) == count })
}

// expect reads all partitions from their earliest offset through node n, and compares them with what was written from start on.
func (w *tieredNodes) expect(n int, start record.Offset) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	consumer := w.member(n).Client().Consumer()
	defer consumer.Close()
	w.must(consumer.Assign(ctx, "t", client.FromEarliest()))
	read := map[record.Partition]record.Offset{}
	for left := int(w.end()-start) * w.partitions(); left > 0; {
		records, err := consumer.Poll(ctx)
		w.must(err)
		for _, r := range records {
			if want := start + read[r.Partition]; r.Offset != want || !bytes.Equal(r.Value, w.written[int32(r.Partition)][want]) {
				w.t.Fatalf("partition %d has offset %d with %.20q in the place of offset %d", r.Partition, r.Offset, r.Value, want)
			}
			read[r.Partition]++
			left--
		}
	}
}

// takeOver restarts node 1 with ObjectStore.TakeOver.
func (w *tieredNodes) takeOver() {
	now := time.Now()
	w.adjust = append(w.adjust, func(_ int, c *Config) { c.ObjectStore.TakeOver = now })
	w.restart(1, w.store)
	w.adjust = w.adjust[:len(w.adjust)-1]
	w.within(time.Minute, "the takeover", func() (any, bool) { r := w.member(1).remote.Report(); return r, r.Owner })
}

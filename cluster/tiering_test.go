//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/actors/tiering"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: an existing topic is tiered, trimmed, paused, turned off and on, and readers see exactly what the settings keep. Method: one
// node in fake time; a segment has four records.
func TestTieringLifecycle(t *testing.T) {
	withTiering(t, 1, func(w *tieredNodes) {
		w.create(2)
		w.write(12, 1000)
		w.set(eagerTiering)
		w.awaitReleased()
		w.restart(1, w.store)
		w.expect(1, 0)
		for p := range record.Partition(2) {
			if start, err := w.member(1).Client().DeleteRecords(w.t.Context(), "t", p, 5); start != 5 || err != nil {
				w.t.Fatal(start, err)
			}
		}
		w.awaitObjects(4)
		w.set("remote.log.copy.disable=true local.retention.ms=-2")
		w.write(4, 1000)
		if message := w.alter("remote.storage.enable=false"); !strings.Contains(message, "remote.log.delete.on.disable") {
			w.t.Fatalf("turned off without consent: %q", message)
		}
		<-time.After(10 * time.Second)
		w.awaitObjects(4)
		w.expect(1, 5)
		w.set("remote.storage.enable=false remote.log.delete.on.disable=true")
		w.awaitObjects(0)
		w.expect(1, 12)
		w.set(eagerTiering + "remote.log.copy.disable=false")
		w.awaitReleased()
		w.expect(1, 12)
		w.must(w.member(1).Client().DeleteTopic(w.t.Context(), "t"))
		w.awaitObjects(0)
	})
}

// Goal: local and total retention keep what they say, to the segment, also inside pages; a backup's pin delays deletions. Method:
// 120 segments of one record and a little over 10 KB.
func TestTieringRetention(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		w.create(1)
		w.set(eagerTiering + "local.retention.ms=-2")
		w.write(120, 10_000)
		w.awaitViews("pages", func(v *segment.View) bool {
			return v.Remote.End() == 120 && len(v.Remote.Segments) < 72 && v.LogStart == 0
		})
		size := w.replica(1, 0).View().Remote.Segments[0].Size
		w.set(fmt.Sprintf("local.retention.bytes=%d retention.bytes=%d", 50*size, 80*size+1))
		w.awaitObjects(81 + 1) // and the page of the offsets [64, 96)
		w.awaitViews("both starts", func(v *segment.View) bool { return v.LogStart == 70 && v.Earliest() == 39 })
		w.expect(1, 39)
		cut := func(q any) {
			_, err := own.Ask(w.t.Context(), *w.replica(1, 0).Ref(), time.Now().Add(time.Second), partition.Query{Question: q})
			w.must(err)
		}
		cut(partition.BeginCut{ID: 1})
		cut(partition.TakeCut{ID: 1})
		<-time.After(30 * time.Second)
		w.write(1, 10_000)
		w.set("retention.ms=20000")
		<-time.After(8 * time.Second)
		w.expect(1, 120)
		w.awaitObjects(83)
		cut(partition.EndCut{ID: 1})
		w.awaitObjects(0)
	})
}

// Goal: a segment ends before an open transaction, whose outcome its footer could not tell. Method: leave one open, then abort it.
func TestTieringWaitsForTransactions(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		w.create(1)
		w.write(2, 100)
		producer := w.kafka(kgo.TransactionalID("open"))
		defer producer.Close()
		w.must(errors.Join(producer.BeginTransaction(), producer.ProduceSync(w.t.Context(), kgo.StringRecord("aborted")).FirstErr()))
		w.set(eagerTiering)
		<-time.After(10 * time.Second)
		w.awaitViews("the stable records", func(v *segment.View) bool { return v.Remote.End() == 2 })
		w.must(producer.EndTransaction(w.t.Context(), kgo.TryAbort))
		w.awaitViews("the marker", func(v *segment.View) bool { return v.LogStart == 4 })
		r, err := segmentfile.Open(w.t.Context(), w.store, w.replica(1, 0).View().Remote.Segments[1].Ref())
		if err != nil || len(r.Aborted) != 1 || r.Aborted[0].First != 2 {
			w.t.Errorf("%+v, %v", r, err)
		}
	})
}

// Goal: producers and tail readers do not notice ten minutes without the store, health does, and uploads catch up. Method: three
// nodes in fake time, which stands still unless somebody waits; the store hangs for five minutes, and then fails.
func TestTieringOutage(t *testing.T) {
	integration.Only(t)
	withTiering(t, 3, func(w *tieredNodes) {
		w.create(3)
		w.set(eagerTiering)
		w.write(4, 1000)
		w.awaitReleased()
		tail := w.kafka(kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().At(4)))
		defer tail.Close()
		fiveMinutes := func(health string) {
			for range 10 {
				<-time.After(30 * time.Second)
				ctx, cancel := context.WithTimeout(w.t.Context(), 100*time.Millisecond)
				w.write(1, 1000)
				for read := 0; read < 3 && ctx.Err() == nil; {
					read += tail.PollFetches(ctx).NumRecords()
				}
				w.must(ctx.Err())
				cancel()
			}
			w.awaitHealth(2, 1, health)
		}
		w.store.SetHook(func(ctx context.Context, _, _ string) error { <-ctx.Done(); return ctx.Err() })
		fiveMinutes("does not respond")
		w.store.SetDown(true)
		fiveMinutes("the store is down")
		w.awaitViews("the local records", func(v *segment.View) bool { return v.LogStart == 4 })
		w.store.SetDown(false)
		w.awaitReleased()
		w.awaitHealth(2, 0, "")
		w.expect(3, 0)
	})
}

// Goal: no record leaves the nodes while one of them has no store, or another store under the same URL. Method: restart node 3 so.
func TestTieringNeedsOneStore(t *testing.T) {
	integration.Only(t)
	withTiering(t, 3, func(w *tieredNodes) {
		w.create(3)
		w.write(4, 1000)
		w.restart(3, nil)
		<-time.After(3 * time.Second)
		if message := w.alter(eagerTiering); !strings.Contains(message, "node 3 has none") {
			w.t.Fatalf("enabled without a store: %q", message)
		}
		w.restart(3, &objectstoretest.Memory{})
		<-time.After(3 * time.Second)
		w.set(eagerTiering)
		w.awaitHealth(1, 1, "nodes 1 and 3 do not share an object store")
		w.restart(3, nil)
		w.awaitHealth(1, 1, "node 3 has none")
		w.awaitViews("the local records", func(v *segment.View) bool { return v.LogStart == 0 && v.Remote.Empty() })
		w.restart(3, w.store)
		w.awaitReleased()
		w.expect(3, 0)
	})
}

// Goal: a segment that vanishes before its release is uploaded again, and a store without the released ones gets no further upload.
// Method: delete an object; restart with an empty store.
func TestTieringLostObjects(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		w.create(1)
		w.write(12, 1000)
		w.set(eagerTiering + "local.retention.ms=20000")
		w.awaitObjects(3)
		w.must(w.store.Delete(w.t.Context(), w.objects()[1]))
		w.awaitReleased()
		w.expect(1, 0)
		w.restart(1, &objectstoretest.Memory{})
		w.write(4, 1000)
		w.awaitHealth(1, 1, "lacks the earlier segments")
		w.restart(1, w.store)
		w.awaitReleased()
		w.awaitObjects(4)
		w.expect(1, 0)
	})
}

// Goal: the objects of a topic that was deleted just before a restart are found. A topic that the metadata never had stops all deletions
// until a takeover, and nothing else is ever deleted. Method: copies of a key below an unknown topic, below another cluster, and with a
// foreign name.
func TestTieringSweepsDeletedTopics(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		fill := func() {
			clear(w.written)
			w.client.PurgeTopicsFromClient("t")
			w.create(1)
			w.set(eagerTiering)
			w.write(1, 100)
			w.awaitReleased()
		}
		fill()
		w.must(w.member(1).Client().DeleteTopic(w.t.Context(), "t"))
		w.restart(1, w.store)
		w.awaitObjects(0)
		fill()
		live, m := w.objects()[0], w.member(1)
		unknown := strings.Replace(live, m.table.Load().Topics["t"].ID.String(), record.TopicID{1}.String(), 1)
		kept := []string{live + ".bak", unknown + ".bak", strings.Replace(unknown, m.ClusterID(), m.ClusterID()+"2", 1)}
		for _, key := range append(kept, unknown) {
			w.must(objectstore.PutBytes(w.t.Context(), w.store, key, nil))
		}
		w.restart(1, w.store)
		w.set("retention.ms=1000")
		<-time.After(2 * time.Minute)
		w.awaitHealth(1, 1, "never had the topic")
		w.awaitObjects(5)
		w.takeOver()
		w.awaitGone(live, unknown)
		if w.awaitHealth(1, 0, ""); !slices.Equal(w.objects(), slices.Sorted(slices.Values(kept))) {
			w.t.Errorf("%q, want %q", w.objects(), kept)
		}
	})
}

// Goal: idle partitions upload by age, a few at a time, and then send no requests. Method: 200 partitions with one record each, and
// a store that counts its concurrent requests.
func TestTieringManyIdlePartitions(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		var running, requests atomic.Int64
		w.store.SetHook(func(_ context.Context, _, key string) error {
			if strings.Count(key, "/") == 5 { // of a partition
				requests.Add(1)
				defer running.Add(-1)
				if n := running.Add(1); n > tiering.Workers {
					w.t.Errorf("%d requests at once", n)
				}
				<-time.After(30 * time.Millisecond)
			}
			return nil
		})
		w.create(200)
		w.set("remote.storage.enable=true local.retention.ms=90000")
		w.write(1, 100)
		if <-time.After(80 * time.Second); len(w.objects()) > 0 {
			w.t.Error("uploaded too early")
		}
		w.awaitReleased()
		if <-time.After(3 * time.Minute); requests.Load() > 6*200+3*10 {
			w.t.Errorf("%d requests, want two lists, a put and three reads for each partition, and a few scrubs", requests.Load())
		}
	})
}

// Goal: a move copies only the local part, the balancer weighs only that, and the new replica serves the whole log. Method: 8 MB of
// which 1.2 MB are local; the only replica moves to another node.
func TestTieringMove(t *testing.T) {
	integration.Only(t)
	withTiering(t, 3, func(w *tieredNodes) {
		admin := kadm.NewClient(w.client)
		_, err := admin.CreateTopic(w.t.Context(), 1, 1, nil, "t")
		w.must(err)
		move := func(to int) (weight int64) {
			var request kadm.AlterPartitionAssignmentsReq
			request.Assign("t", 0, []int32{int32(to)})
			responses, err := admin.AlterPartitionAssignments(w.t.Context(), request)
			w.must(errors.Join(err, responses.Error()))
			w.within(time.Minute, "the move", func() (any, bool) {
				p := w.placed(0)
				return p, len(p.Next) == 0 && int(p.Replicas[0].Member) == to
			})
			atOnce := func(job func()) error { job(); return nil }
			return w.member(to).directory.NewLogSizes(atOnce, w.member(to).closing).Due(0)[w.replica(to, 0).ID()]
		}
		w.write(40, 200_000)
		if weight := move(1); weight < 8_000_000 {
			w.t.Errorf("without tiering it weighs %d bytes", weight)
		}
		w.set(eagerTiering + "local.retention.ms=-2 local.retention.bytes=1200000")
		w.awaitViews("the release", func(v *segment.View) bool { return v.LogStart == 34 })
		verified := w.store.Requests("get")
		weight, copied := move(2), w.replica(2, 0).View().Committed
		if weight < 1_200_000 || max(weight, copied) > 1_300_000 || w.store.Requests("get") > verified {
			w.t.Errorf("it weighs %d bytes, %d were copied, with %d GETs", weight, copied, w.store.Requests("get")-verified)
		}
		w.expect(2, 0)
	})
}

// Goal: a topic with the gaps of an earlier compaction can be tiered, and an erased record leaves its object. Method: 30 records of
// three keys; erase one of the three that remain.
func TestTieringGapsAndErasure(t *testing.T) {
	integration.Only(t)
	withTiering(t, 1, func(w *tieredNodes) {
		ctx := w.t.Context()
		w.create(1)
		w.set("cleanup.policy=compact max.compaction.lag.ms=1000")
		for i := range 30 {
			w.must(w.client.ProduceSync(ctx, kgo.KeyStringRecord(fmt.Sprint(min(i, 1)+i/20), fmt.Sprintf("<value %d>", i))).FirstErr())
		}
		<-time.After(15 * time.Minute)
		w.set(eagerTiering + "cleanup.policy=delete")
		w.awaitViews("the release", func(v *segment.View) bool { return v.LogStart == 30 })
		stored := func(want string) {
			w.within(time.Minute, want, func() (any, bool) {
				var values []string
				for _, key := range w.objects() {
					object, _ := objectstore.GetBytes(ctx, w.store, key, 1<<20) // it may be deleted meanwhile
					values = append(values, regexp.MustCompile(`<value \d+>`).FindAllString(string(object), -1)...)
				}
				return values, strings.Join(values, "") == want
			})
		}
		stored("<value 0><value 19><value 29>")
		_, err := own.Ask(ctx, *w.replica(1, 0).Ref(), time.Now().Add(time.Second), partition.Erase{Offset: 19})
		w.must(err)
		stored("<value 0><value 29>")
		w.awaitViews("the end of the erasure", func(v *segment.View) bool { return v.Erasures+len(v.Remote.Erasures) == 0 })
		if got := fmt.Sprint(readAll(ctx, w.t, w.member(1).Client(), "t", 1, 2)); !strings.Contains(got, "<value 29>") {
			w.t.Errorf("read %s", got)
		}
	})
}

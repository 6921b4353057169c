package copier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
)

// world is a mirror with one task. Its tests wait for ticks, so they run in parallel.
type world struct {
	*sitetest.Site
	t    *testing.T
	part site.Part
	stop func()
}

func newWorld(t *testing.T, options ...kfake.Opt) *world {
	t.Parallel()
	return &world{Site: sitetest.New(t, options...), t: t}
}

func noSchemas(context.Context, time.Time) error { return nil }

func (w *world) start() { w.startIn(w.Env(nil), noSchemas) }

func (w *world) startIn(env *site.Env, awaitSchemas func(context.Context, time.Time) error) {
	w.part = New(env, awaitSchemas)
	w.stop = sitetest.Run(w.t, w.part)
}

func (w *world) await(what string, fact func() bool) {
	w.t.Helper()
	passed := false
	defer func() {
		if !passed && w.part != nil {
			w.t.Logf("progress: %+v\nwarnings: %q", sitetest.Progress(w.part).Topics, w.part.Warnings())
		}
	}()
	sitetest.Await(w.t, what, fact)
	passed = true
}

func (w *world) awaitText(topic string, n int, want string) {
	w.t.Helper()
	w.await(fmt.Sprintf("%s/%d is %q", topic, n, want), func() bool { return w.Logs.Text(topic, n) == want })
}

func (w *world) wantText(topic string, n int, want string) {
	if w.t.Helper(); w.Logs.Text(topic, n) != want {
		w.t.Fatalf("%s/%d is %q, want %q", topic, n, w.Logs.Text(topic, n), want)
	}
}

// awaitState waits for partitions of a topic that are in a state for a reason, and meet a condition.
func (w *world) awaitState(
	topic string, state mirror.State, reason string, also ...func(mirror.TopicProgress) bool,
) (found mirror.TopicProgress) {
	w.t.Helper()
	w.await(fmt.Sprintf("%s is %s %s", topic, state, reason), func() bool {
		return slices.ContainsFunc(sitetest.Progress(w.part).Topics, func(p mirror.TopicProgress) bool {
			found = p
			return p.Name == topic && p.State == state && strings.Contains(p.Reason, reason) && (also == nil || also[0](p))
		})
	})
	return found
}

func (w *world) awaitWarning(texts ...string) {
	w.t.Helper()
	w.await(fmt.Sprintf("a warning has %q", texts), func() bool { return sitetest.Warns(w.part, texts...) })
}

func (w *world) awaitNoWarning() {
	w.t.Helper()
	w.await("there is no warning", func() bool { return len(w.part.Warnings()) == 0 })
}

func (w *world) awaitCheckpoint(topic string, n int, fact func(mirror.Checkpoint) bool) {
	w.t.Helper()
	t, _ := w.Logs.Topic(topic)
	w.await("the checkpoint is stored", func() bool {
		c, ok := mirror.StoredCheckpoint(w.Stored(), t.Partition(n))
		return ok && fact(c)
	})
}

func (w *world) inspect(topic string) Standing {
	w.t.Helper()
	t, _ := w.Logs.Topic(topic)
	all, err := Inspect(w.t.Context(), w.Env(nil), []mirror.Topic{t})
	sitetest.Must(w.t, err)
	return all[0]
}

func (w *world) wantObstacles(topic string, want ...Cause) {
	w.t.Helper()
	s := w.inspect(topic)
	if !slices.EqualFunc(s.Obstacles, want, func(o Obstacle, c Cause) bool { return o.Cause == c }) {
		w.t.Fatalf("the standing is %+v, want the obstacles %v", s, want)
	}
}

func (w *world) begin(id string) *kgo.Client {
	c := w.NewClient(kgo.TransactionalID(id), kgo.TransactionTimeout(5*time.Minute))
	sitetest.Must(w.t, c.BeginTransaction())
	return c
}

func (w *world) transact(topic, words string, commit kgo.TransactionEndTry) {
	w.t.Helper()
	c := w.begin("writer")
	w.ProduceWith(c, topic, 0, words)
	sitetest.Must(w.t, c.EndTransaction(w.t.Context(), commit))
}

// Goal: records keep their offsets, from brokers of every age. Method: transactions and a trimmed start within a batch, before and after a
// restart, with Fetch by ID, by name, and without sessions and epochs.
func TestCopiesWithOffsets(t *testing.T) {
	t.Parallel()
	for name, fetchVersion := range map[string]int16{"by ID": 18, "by name": 12, "without sessions": 6} {
		t.Run(name, func(t *testing.T) {
			versions := kversion.Stable()
			if versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), fetchVersion); fetchVersion < 7 {
				versions.SetMaxKeyVersion(kmsg.Metadata.Int16(), 4)
				versions.SetMaxKeyVersion(kmsg.OffsetForLeaderEpoch.Int16(), -1)
			}
			w := newWorld(t, kfake.MaxVersions(versions))
			w.Mirror("t", 2, nil)
			w.ProduceWith(w.NewClient(kgo.ProducerLinger(20*time.Millisecond)), "t", 0, "a b c")
			sitetest.Must(t, w.Source.DeleteRecords("t", 0, 1))
			w.transact("t", "aborted", kgo.TryAbort)
			w.transact("t", "d", kgo.TryCommit)
			w.start()
			got := w.awaitState("t", mirror.StateFollowing, "", func(p mirror.TopicProgress) bool { return p.Partitions == 2 })
			if got.Offsets != 6 || got.LagRecords != 0 || got.LagMs != 0 || got.CopiedRecords != 3 || got.Missed != 0 || got.Checked.IsZero() {
				t.Errorf("the progress is %+v", got)
			}
			w.await("the start follows", func() bool { start, end := w.Logs.Range("t", 0); return start == 1 && end == 7 })
			w.stop()
			w.Produce("t", 0, "e")
			w.start()
			w.Produce("t", 1, "x")
			w.awaitText("t", 0, "1:b 2:c 5:d 7:e")
			w.awaitText("t", 1, "0:x")
			if s := w.inspect("t"); s.Obstacles != nil || !s.Partitions[0].CaughtUp() || len(w.part.Warnings()) > 0 {
				t.Errorf("the standing is %+v, with the warnings %q", s, w.part.Warnings())
			}
		})
	}
}

// Goal: the task follows this cluster's topics. Method: one is created, grown, deleted, mirrored anew and promoted; one is not selected.
func TestFollowsLocalTopics(t *testing.T) {
	w := newWorld(t)
	w.Mirror("_unselected", 1, nil)
	w.Produce("_unselected", 0, "a")
	w.start()
	topic := w.Mirror("t", 1, nil)
	_, err := w.Admin.UpdatePartitions(t.Context(), 2, "t")
	sitetest.Must(t, err)
	w.wantObstacles("t", FewerPartitions)
	sitetest.Must(t, w.Logs.Reshape(t.Context(), topic, 2, nil))
	w.Produce("t", 1, "a")
	w.awaitText("t", 1, "0:a")

	w.Logs.Delete("t")
	w.await("its checkpoints are gone", func() bool { return len(w.Stored()) == 0 })
	sitetest.Must(t, w.Logs.Create(t.Context(), []mirror.NewTopic{{Name: "t", Partitions: 2, Origin: topic.Origin}})[0])
	w.awaitText("t", 1, "0:a")

	topic, _ = w.Logs.Topic("t")
	sitetest.Must(t, w.Logs.Promote(t.Context(), topic, mirror.Promotion{Cut: []record.Offset{0, 1}}))
	w.Produce("t", 1, "late")
	w.await("it is not reported", func() bool { return len(sitetest.Progress(w.part).Topics) == 1 })
	w.awaitState("_unselected", mirror.StateStopped, "no longer select")
	w.wantText("t", 1, "0:a")
	w.wantText("_unselected", 0, "")
}

// Goal: tasks share the partitions, and two attempts of one task write each record once. Method: two tasks, one of them twice.
func TestTasksAndDeposedAttempts(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	w.Mirror("t", 4, nil)
	for _, number := range []int{0, 1, 1} {
		env := w.Env(nil)
		env.Task.Number, env.Task.Count = number, 2
		env.Store = func(context.Context, ...connect.Position) error { return nil }
		w.startIn(env, noSchemas)
	}
	want := ""
	for i := range 5 {
		want = strings.TrimSpace(fmt.Sprintf("%s %d:v", want, i))
		for n := range 4 {
			w.Produce("t", n, "v")
		}
		for n := range 4 {
			w.awaitText("t", n, want)
		}
	}
	w.awaitState("t", mirror.StateFollowing, "", func(p mirror.TopicProgress) bool { return p.Partitions == 2 })
}

// Goal: idle partitions cost no requests of their own. Method: 500 of them; the fetch after a record names only its partition.
func TestIdlePartitionsAreNotListed(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	w.Mirror("t", 500, nil)
	w.start()
	w.awaitState("t", mirror.StateFollowing, "", func(p mirror.TopicProgress) bool { return p.Partitions == 500 })
	var listed atomic.Int64
	count := func(r kmsg.Request) bool {
		for _, topic := range r.(*kmsg.FetchRequest).Topics {
			listed.Store(max(listed.Load(), int64(len(topic.Partitions))))
		}
		return true
	}
	w.Source.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, TopLevel: true, Observe: true, Count: -1, When: count})
	w.Produce("t", 7, "a")
	w.awaitText("t", 7, "0:a")
	w.await("the next fetch is sent", func() bool { return listed.Load() > 0 })
	if listed.Load() != 1 {
		t.Errorf("a fetch lists %d partitions", listed.Load())
	}
}

// Goal: an append that hangs or fails delays no other partition, memory stays bounded, and nothing is lost. Method: a hook holds one
// partition while both get records, and then fails it once.
func TestSlowPartitionDelaysNoOther(t *testing.T) {
	w := newWorld(t)
	w.Mirror("t", 2, nil)
	var held atomic.Int64
	env := w.Env(nil)
	env.Task.Hold = func(bytes int64) int64 { held.Store(bytes); return 1 << 20 }
	w.startIn(env, noSchemas)
	entered, release := make(chan struct{}), make(chan struct{})
	w.Logs.SetHook(func(ctx context.Context, method string, p mirror.Partition) error {
		if method != "Copy" || p.Number != 0 {
			return nil
		}
		w.Logs.SetHook(nil)
		close(entered)
		select {
		case <-release:
		case <-ctx.Done():
		}
		return errors.New("no quorum")
	})
	w.Produce("t", 0, "a")
	<-entered
	w.Produce("t", 0, "b")
	w.await("the next frame is queued", func() bool { return held.Load() > 2*(mirror.FrameRoom+record.HeaderSize) })
	bytes := held.Load()
	w.Produce("t", 0, "c")
	w.Produce("t", 1, "x")
	w.awaitText("t", 1, "0:x")
	w.await("no third frame is held", func() bool { return held.Load() == bytes })
	w.Advance(2 * silenceTime)
	w.awaitWarning("t/0", "this cluster is slow")
	close(release)
	w.awaitText("t", 0, "0:a 1:b 2:c")
	w.awaitNoWarning()
	w.await("the memory is free", func() bool { return held.Load() == 0 })
}

// Goal: records wait for their schemas. Method: awaitSchemas fails until it is told otherwise, and notes the time that it gets.
func TestWaitsForSchemas(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	w.Mirror("t", 1, nil)
	var copied, early atomic.Bool
	var produced atomic.Pointer[time.Time]
	w.startIn(w.Env(nil), func(_ context.Context, fetchedAt time.Time) error {
		if early.Store(early.Load() || fetchedAt.Before(*produced.Load())); !copied.Load() {
			return errors.New("the registry is down")
		}
		return nil
	})
	w.awaitState("t", mirror.StateFollowing, "")
	produced.Store(new(w.Now()))
	w.Produce("t", 0, "a")
	w.awaitState("t", mirror.StateWaiting, "the registry is down", func(p mirror.TopicProgress) bool { return p.LagRecords == 1 })
	w.wantText("t", 0, "")
	copied.Store(true)
	if w.awaitText("t", 0, "0:a"); early.Load() {
		t.Error("the time is before the record existed")
	}
}

// Goal: a batch far above the rate passes, and is paid for. Method: 100 kB at 100 bytes a second, on a clock that the test moves.
func TestRateLetsALargeBatchPass(t *testing.T) {
	w := newWorld(t)
	w.Mirror("t", 1, nil)
	w.startIn(w.Env(connect.Config{site.KeyBytesPerSecond: "100"}), noSchemas)
	w.ProduceWith(w.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression())), "t", 0, strings.Repeat("v", 100_000))
	w.await("it has passed", func() bool { return len(w.Logs.Records("t", 0)) == 1 })
	w.Produce("t", 0, "next")
	w.Advance(500 * time.Second)
	w.awaitState("t", mirror.StateFollowing, "", func(p mirror.TopicProgress) bool { return p.LagMs >= 500_000 })
	if len(w.Logs.Records("t", 0)) != 1 {
		t.Fatal("the next record has not waited")
	}
	w.Advance(510 * time.Second)
	w.await("the next has passed", func() bool { return len(w.Logs.Records("t", 0)) == 2 })
}

// Goal: an open transaction shows as the cause of a lag. Method: one before a plain record, on a clock that the test moves.
func TestOpenTransactionIsVisible(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	w.Mirror("t", 1, nil)
	w.Produce("t", 0, "a")
	c := w.begin("slow")
	w.ProduceWith(c, "t", 0, "b")
	w.Produce("t", 0, "c")
	w.start()
	w.awaitText("t", 0, "0:a")
	w.Advance(hangingTime)
	w.awaitState("t", mirror.StateWaiting, "held t/0 back at offset 1", func(p mirror.TopicProgress) bool {
		return p.LagRecords == 2 && p.LagMs >= hangingTime.Milliseconds()
	})
	w.awaitWarning("open transaction")
	if p := w.inspect("t").Partitions[0]; p.CaughtUp() || p.SourceStable != 1 || p.Lag() != 2 {
		t.Errorf("the standing is %+v", p)
	}
	sitetest.Must(t, c.EndTransaction(t.Context(), kgo.TryCommit))
	w.awaitText("t", 0, "0:a 1:b 2:c")
	w.awaitNoWarning()
}

// Goal: what this cluster loses of an idle partition is copied again. Method: its end is cut off.
func TestLostLocalEndIsCopiedAgain(t *testing.T) {
	w := newWorld(t)
	w.Mirror("t", 1, nil)
	w.Produce("t", 0, "a")
	w.Produce("t", 0, "b")
	w.start()
	w.awaitState("t", mirror.StateFollowing, "")
	w.Logs.LoseEnd("t", 0, 1)
	w.awaitText("t", 0, "0:a 1:b")
}

// Goal: a panic in a request ends the task attempt, and not the node. Method: an append that panics.
func TestPanicEndsTheAttempt(t *testing.T) {
	w := newWorld(t)
	w.Mirror("t", 1, nil)
	w.Produce("t", 0, "a")
	err := New(w.Env(nil), func(context.Context, time.Time) error { panic("a bug") }).Run(t.Context())
	if err == nil || !strings.Contains(err.Error(), "a bug") {
		t.Fatalf("the error is %v", err)
	}
}

//go:build node || integration

package remote_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: a queue behaves the same in the process and over gRPC. Method: one table over both, on one node each; every case has a
// topic of three partitions to itself.
func TestQueue(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	cases := map[string]func(k *queueCase){
		"each-once": eachOnce, "turns": partitionsTakeTurns, "waits": takeWaits, "outcomes": outcomes, "ack-wait": ackWaitAndDeadLetters,
		"filters": filtersAndTimes, "settings": settingsChange, "grows": topicGrows, "pause-reset": pauseAndReset, "gone": queueGoes,
		"refusals": queueRefusals, "work": work, "work-ends": workEnds, "work-unsettled": workUnsettled, "produce-at": produceAt,
	}
	forEach(t, cluster.Config{}, func(w *world) {
		c := w.client()
		for name, test := range cases {
			w.t.(*testing.T).Run(name, func(t *testing.T) {
				t.Parallel()
				k := &queueCase{world: &world{t: t, member: w.member, client: w.client}, ctx: within(t), c: c, name: name, q: c.Queue(name, "q")}
				k.topic(c, name, 3)
				test(k)
			})
		}
	})
}

// queueCase is a topic, and the name of a queue of it.
type queueCase struct {
	*world
	ctx  context.Context
	c    *client.Client
	name string
	q    *client.Queue
}

// long is a wait that no test outlasts.
const long = time.Hour

func (k *queueCase) ok(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

func (k *queueCase) refused(err error, want fault.Code) {
	k.t.Helper()
	if fault.CodeOf(err) != want {
		k.t.Errorf("got %v, want %s", err, want)
	}
}

func (k *queueCase) same(what string, got, want any) {
	k.t.Helper()
	if !reflect.DeepEqual(got, want) {
		k.t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func (k *queueCase) write(p record.Partition, r client.Record) {
	k.t.Helper()
	r.Topic = k.name
	_, err := k.c.Produce(k.ctx, r.At(p))
	k.ok(err)
}

// put writes records whose keys and values are the words.
func (k *queueCase) put(p record.Partition, words ...string) {
	k.t.Helper()
	for _, w := range words {
		k.write(p, client.Record{Key: []byte(w), Value: []byte(w)})
	}
}

func (k *queueCase) one() *client.Taken {
	k.t.Helper()
	taken, err := k.q.Take(k.ctx, 1)
	if err != nil || len(taken) != 1 {
		k.t.Fatalf("took %d records: %v", len(taken), err)
	}
	return taken[0]
}

// drain takes and acknowledges all that can be delivered now, and checks the values, in any order.
func (k *queueCase) drain(want ...string) {
	k.t.Helper()
	var got []string
	for {
		taken, err := k.q.TryTake(k.ctx, 100)
		if k.ok(err); len(taken) == 0 {
			break
		}
		for _, t := range taken {
			got = append(got, string(t.Value))
		}
		k.ok(k.q.Ack(k.ctx, taken...))
	}
	k.same("delivered", slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want)))
}

func (k *queueCase) describe() client.QueueDescription {
	k.t.Helper()
	d, err := k.q.Describe(k.ctx, 10)
	k.ok(err)
	return d
}

// waiting begins a take and returns when it waits; the function returns what it came to.
func (k *queueCase) waiting(ctx context.Context) func() ([]*client.Taken, error) {
	var taken []*client.Taken
	var err error
	var wg sync.WaitGroup
	wg.Go(func() { taken, err = k.q.Take(ctx, 5) })
	eventually(k.t, "the take waits everywhere", func() bool {
		return !slices.ContainsFunc(k.describe().Partitions, func(p client.QueuePartition) bool { return p.Takers == 0 })
	})
	return func() ([]*client.Taken, error) { wg.Wait(); return taken, err }
}

func eachOnce(k *queueCase) {
	const n = 200
	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: long}))
	k.produce(k.c, k.name, 0, n)
	var times [n]atomic.Int32
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			var mine []*client.Taken
			for {
				taken, err := k.q.TryTake(k.ctx, 7)
				if err != nil || len(taken) > 7 {
					k.t.Errorf("took %d records: %v", len(taken), err)
				}
				if mine = append(mine, taken...); len(taken) == 0 {
					break
				}
			}
			for _, t := range mine {
				var i int
				_, _ = fmt.Sscan(string(t.Value), &i)
				times[i].Add(int32(t.Deliveries))
			}
			if err := k.q.Ack(k.ctx, mine...); err != nil {
				k.t.Error(err)
			}
		})
	}
	wg.Wait()
	for i := range times {
		k.same(fmt.Sprint("deliveries of record ", i), times[i].Load(), int32(1))
	}
	k.same("counts", k.describe().Out+k.describe().Waiting, int64(0))
}

// Of 60 takes all miss one of three partitions once in 10^10 runs.
func partitionsTakeTurns(k *queueCase) {
	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: long}))
	k.produce(k.c, k.name, 0, 500)
	seen := map[record.Partition]bool{}
	for i := 0; i < 60 && len(seen) < 3; i++ {
		seen[k.one().Partition] = true
	}
	k.same("partitions", len(seen), 3)
}

func takeWaits(k *queueCase) {
	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: long}))
	ctx, cancel := context.WithCancel(k.ctx)
	result := k.waiting(ctx)
	cancel()
	_, err := result()
	k.same("a take that is given up", err, context.Canceled)
	eventually(k.t, "nobody waits", func() bool { return k.describe().Takers == 0 })
	ctx, cancel = context.WithTimeout(k.ctx, time.Millisecond)
	defer cancel()
	_, err = k.q.Take(ctx, 1)
	k.same("a take that runs out of time", err, context.DeadlineExceeded)

	result = k.waiting(k.ctx)
	sent := client.Record{Value: []byte{}, Headers: []record.Header{{Key: "h", Value: []byte("v")}, {Key: "null"}}, TimestampMs: 1234}
	k.write(2, sent)
	taken, err := result()
	k.ok(err)
	sent.Topic, sent.Partition = k.name, 2
	k.same("record", taken[0].Record, sent)
	k.same("ack wait", taken[0].AckWait, long)
	eventually(k.t, "the other partitions are given up", func() bool { return k.describe().Takers == 0 })
}

func outcomes(k *queueCase) {
	dead := k.name + "-dead"
	k.topic(k.c, dead, 1)
	k.ok(k.q.Create(k.ctx, client.QueueConfig{Backoff: []time.Duration{2 * long, long}, DeadLetters: dead}))
	k.put(1, "a")
	k.ok(k.one().Release(k.ctx))
	t := k.one()
	k.same("deliveries after a release", t.Deliveries, 1)
	k.ok(t.Working(k.ctx))
	out := k.describe().Partitions[1].Oldest
	if len(out) != 1 || out[0].Holder == "" || out[0].Deliveries != 1 || out[0].Due.Sub(out[0].Since) < 2*long {
		k.t.Errorf("out: %+v", out)
	}
	k.ok(t.Later(k.ctx, 0))
	t = k.one()
	k.same("the second delivery", []any{t.Deliveries, t.AckWait}, []any{2, long})
	k.ok(t.Later(k.ctx, long))
	k.drain()

	k.put(0, "b")
	k.ok(k.one().Reject(k.ctx, "no good \xff"+strings.Repeat("é", 2000)))
	eventually(k.t, "the dead letter is written", func() bool { return len(k.readAll(k.c, dead)) == 1 })
	letter := k.readAll(k.c, dead)[0]
	i := slices.IndexFunc(letter.Headers, func(h record.Header) bool { return h.Key == record.HeaderDeadReason })
	if string(letter.Value) != "b" || i < 0 || !strings.HasPrefix(string(letter.Headers[i].Value), "no good é") {
		k.t.Errorf("dead letter: %+v", letter)
	}
}

func ackWaitAndDeadLetters(k *queueCase) {
	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: time.Microsecond, MaxDeliveries: 2}))
	k.put(1, "a")
	k.same("deliveries", []int{k.one().Deliveries, k.one().Deliveries}, []int{1, 2})
	eventually(k.t, "it is given up", func() bool { return k.describe().GivenUp == 1 })
	k.drain()
}

func filtersAndTimes(k *queueCase) {
	k.ok(k.q.Create(k.ctx, client.QueueConfig{Filters: []string{"eu.*", "us.>", "", "a%20b"}, AckWait: long}))
	k.put(0, "eu.de", "eu.de.by", "a b")
	k.put(1, "us.ny.nyc", "us", "asia.jp")
	k.write(2, client.Record{Value: []byte("keyless")})
	k.drain("eu.de", "a b", "us.ny.nyc", "keyless")

	timed := func(value string, age time.Duration, set func(client.Record, time.Duration) (client.Record, error)) {
		r, err := set(client.Record{Value: []byte(value), TimestampMs: time.Now().Add(-age).UnixMilli()}, long)
		k.ok(err)
		k.write(0, r)
	}
	timed("early", 0, client.Record.Delayed)
	timed("due", 2*long, client.Record.Delayed)
	timed("fresh", 0, client.Record.Expiring)
	timed("stale", 2*long, client.Record.Expiring)
	k.drain("due", "fresh")
	d := k.describe()
	k.same("delayed", []any{d.Waiting, d.Delayed, d.Hold}, []any{int64(1), int64(1), "all records that wait are delayed"})
}

func settingsChange(k *queueCase) {
	k.put(1, "old")
	c := client.QueueConfig{
		Filters: []string{"a.>", ""}, Start: client.QueueFromTime, StartTime: time.UnixMilli(5000), AckWait: long,
		Backoff: []time.Duration{long, 2 * long}, MaxDeliveries: 3, DeadLetters: "dead", MaxOut: 5,
	}
	k.refused(k.q.Update(k.ctx, c), fault.UnknownQueue)
	k.ok(k.q.Create(k.ctx, c))
	k.ok(k.q.Create(k.ctx, c))
	k.refused(k.q.Create(k.ctx, client.QueueConfig{}), fault.QueueAlreadyExists)
	k.ok(k.q.Ensure(k.ctx, client.QueueConfig{}))
	k.same("settings", k.describe().Config, c)

	k.ok(k.q.CreateOrUpdate(k.ctx, client.QueueConfig{AckWait: long, MaxOut: 1}))
	k.same("changed settings", k.describe().Config, client.QueueConfig{Start: c.Start, StartTime: c.StartTime, AckWait: long, MaxOut: 1})
	k.ok(k.q.Reset(k.ctx, client.FromLatest()))
	k.put(2, "x", "y")
	k.one()
	k.drain()
	k.same("hold", k.describe().Hold, "as many records are out as it allows")
	all, err := k.c.Queues(k.ctx)
	k.ok(err)
	k.same("listed", slices.DeleteFunc(all, func(q client.QueueName) bool { return q.Topic != k.name }), []client.QueueName{k.q.Name()})
}

func topicGrows(k *queueCase) {
	k.put(0, "before")
	k.ok(k.q.Create(k.ctx, client.QueueConfig{Start: client.QueueFromNew, AckWait: long}))
	k.ok(k.c.AddPartitions(k.ctx, k.name, 5))
	k.put(4, "added")
	k.refused(k.describe().Partitions[4].Err, fault.UnknownQueue)
	k.drain("added")
	k.ok(k.q.Update(k.ctx, client.QueueConfig{AckWait: 2 * long}))

	result := k.waiting(k.ctx)
	k.ok(k.c.AddPartitions(k.ctx, k.name, 6))
	k.put(5, "while it waits")
	taken, err := result()
	k.ok(err)
	k.same("from the newest partition", []any{string(taken[0].Value), taken[0].AckWait}, []any{"while it waits", 2 * long})
}

func pauseAndReset(k *queueCase) {
	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: long}))
	k.put(0, "a", "b")
	k.put(2, "c")
	until := time.UnixMilli(time.Now().Add(long).UnixMilli())
	k.ok(k.q.Pause(k.ctx, until))
	k.drain()
	k.same("paused until", k.describe().PausedUntil, until)
	k.ok(k.q.Resume(k.ctx))
	k.drain("a", "b", "c")
	k.ok(k.q.Reset(k.ctx, client.FromOffset(1), 0))
	k.one()
	k.ok(k.q.Reset(k.ctx, client.Start{}))
	k.drain("b")
	k.ok(k.q.Reset(k.ctx, client.FromEarliest()))
	k.drain("a", "b", "c")
}

func queueGoes(k *queueCase) {
	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: long}))
	k.put(1, "a")
	old := k.one()
	result := k.waiting(k.ctx)
	k.ok(k.q.Delete(k.ctx))
	_, err := result()
	k.refused(err, fault.UnknownQueue)
	k.refused(old.Ack(k.ctx), fault.UnknownQueue)
	eventually(k.t, "no partition has the queue", func() bool {
		_, err = k.q.Describe(k.ctx, 0)
		return errors.Is(err, fault.UnknownQueue)
	})

	k.ok(k.c.DeleteTopic(k.ctx, k.name))
	k.topic(k.c, k.name, 3)
	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: long}))
	k.refused(old.Ack(k.ctx), fault.UnknownTopicID)
	result = k.waiting(k.ctx)
	k.ok(k.c.DeleteTopic(k.ctx, k.name))
	if _, err = result(); !errors.Is(err, fault.UnknownQueue) {
		k.refused(err, fault.UnknownTopicOrPartition)
	}
}

func queueRefusals(k *queueCase) {
	_, err := k.q.Take(k.ctx, 1)
	for _, err := range []error{err, k.q.Delete(k.ctx), k.q.Resume(k.ctx), k.q.Reset(k.ctx, client.Start{})} {
		k.refused(err, fault.UnknownQueue)
	}
	for _, c := range []client.QueueConfig{
		{Filters: []string{"a b"}}, {Filters: []string{"a.*", "a.b"}}, {Start: 99}, {StartOffset: 3}, {Start: client.QueueFromTime},
		{AckWait: -1}, {MaxOut: -2}, {DeadLetters: k.name}, {Start: client.QueueFromTime, StartTime: time.UnixMilli(1 << 60)},
	} {
		k.refused(k.q.Create(k.ctx, c), fault.InvalidConfig)
	}
	k.refused(k.c.Queue(k.name, "a.b").Create(k.ctx, client.QueueConfig{}), fault.InvalidConfig)
	k.refused(k.c.Queue(k.name, "").Create(k.ctx, client.QueueConfig{}), fault.InvalidRequest)
	k.refused(k.c.Queue("none", "q").Create(k.ctx, client.QueueConfig{}), fault.UnknownTopicOrPartition)

	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: long}))
	k.put(0, "a")
	t := k.one()
	_, err = k.q.Take(k.ctx, 0)
	for _, err := range []error{
		err, t.Later(k.ctx, -1), k.c.Queue(k.name, "other").Ack(k.ctx, t), k.q.Ack(k.ctx, nil), k.q.Work(k.ctx, nil),
		k.q.Reset(k.ctx, client.FromOffset(-1)), k.q.Reset(k.ctx, client.Start{}, 1, 1), k.q.Pause(k.ctx, time.UnixMilli(1<<60)),
	} {
		k.refused(err, fault.InvalidRequest)
	}
	k.refused(k.q.Reset(k.ctx, client.FromOffset(0), 3), fault.UnknownTopicOrPartition)
}

// working runs Work; the function ends it and returns its error.
func (k *queueCase) working(q *client.Queue, handle func(context.Context, *client.Taken) error, opts ...client.WorkOption) (
	end context.CancelFunc, result <-chan error,
) {
	ctx, cancel := context.WithCancel(k.ctx)
	ended := make(chan error, 1)
	go func() { ended <- q.Work(ctx, handle, opts...) }()
	return cancel, ended
}

func work(k *queueCase) {
	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: long}))
	k.produce(k.c, k.name, 0, 40)
	var running, done atomic.Int32
	end, result := k.working(k.q, func(ctx context.Context, t *client.Taken) error {
		defer running.Add(-1)
		switch {
		case running.Add(1) > 3:
			k.t.Error("more than three handlers run")
		case string(t.Value) == "7":
			return t.Reject(ctx, "never")
		case string(t.Value) == "8" && t.Deliveries < 3:
			return errors.New("not yet")
		}
		done.Add(1)
		return nil
	}, client.WithConcurrency(3), client.WithRetryDelays(time.Millisecond))
	eventually(k.t, "all is settled", func() bool { d := k.describe(); return d.Waiting+d.Out == 0 })
	end()
	k.ok(<-result)
	k.same("done and given up", []any{done.Load(), k.describe().GivenUp}, []any{int32(39), int64(1)})
}

// A handler whose own outcome is rejected has failed like any other: its record does not sit out the ack wait.
func workUnsettled(k *queueCase) {
	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: long}))
	k.put(0, "a")
	end, result := k.working(k.q, func(ctx context.Context, t *client.Taken) error {
		if t.Deliveries == 1 {
			return t.Later(ctx, -time.Second)
		}
		return nil
	}, client.WithRetryDelays())
	eventually(k.t, "it is done at its second delivery", func() bool { return k.describe().Partitions[0].Floor == 1 })
	end()
	k.ok(<-result)
}

// A handler that takes long keeps its record: it is due ever later, while its one delivery stays.
func workEnds(k *queueCase) {
	k.ok(k.q.Create(k.ctx, client.QueueConfig{AckWait: 1500 * time.Millisecond}))
	k.put(0, "slow")
	slow := func(ctx context.Context, _ *client.Taken) error { <-ctx.Done(); return ctx.Err() }
	end, result := k.working(k.q, slow)
	eventually(k.t, "the record is kept alive", func() bool {
		out := k.describe().Partitions[0].Oldest
		return len(out) == 1 && out[0].Due.Sub(out[0].Since) > 1900*time.Millisecond
	})
	k.ok(k.q.Update(k.ctx, client.QueueConfig{AckWait: long}))
	held := k.describe().Partitions[0].Oldest[0].Holder != ""
	end()
	k.ok(<-result)
	if t := k.one(); held && t.Deliveries != 1 {
		k.t.Errorf("the delivery that was cut short is counted: %d", t.Deliveries)
	}

	own := k.client()
	_, result = k.working(own.Queue(k.name, "q"), slow)
	eventually(k.t, "the worker waits", func() bool { return k.describe().Takers > 0 })
	k.ok(own.Close())
	k.refused(<-result, fault.Closing)
	_, result = k.working(k.q, slow)
	k.ok(k.q.Delete(k.ctx))
	k.refused(<-result, fault.UnknownQueue)
}

func produceAt(k *queueCase) {
	at := func(offset record.Offset, values ...string) error {
		var records []client.Record
		for _, v := range values {
			records = append(records, client.Record{Value: []byte(v)})
		}
		return k.c.ProduceAt(k.ctx, client.Position{Topic: k.name, Partition: 1, Offset: offset}, records...)
	}
	k.ok(at(0, "a", "b"))
	k.refused(at(0, "behind"), fault.ConditionFailed)
	k.refused(at(3, "ahead"), fault.ConditionFailed)
	k.refused(at(-1, "negative"), fault.InvalidRequest)
	k.refused(at(2), fault.InvalidRequest)
	k.ok(at(2, "c"))
	k.refused(k.c.ProduceAt(k.ctx, client.Position{Topic: k.name, Partition: 3}, client.Record{}), fault.UnknownTopicOrPartition)
	k.same("records", len(k.readAll(k.c, k.name)), 3)
}

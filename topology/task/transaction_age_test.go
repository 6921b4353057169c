package task_test

import (
	"context"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

const shortTimeout = 3 * time.Second

// dawdler passes records on and writes a result at each punctuation; either takes its time.
type dawdler struct {
	w                   **stateWorld
	record, punctuation time.Duration
	every               time.Duration // 0: no punctuation
}

func (d dawdler) Init(ctx *topology.ProcessorContext[string, int64]) error {
	if d.every > 0 {
		ctx.Schedule(d.every, topology.WallClockTime, func(time.Time) error {
			d.take(d.punctuation)
			ctx.Forward(topology.Record[string, int64]{Key: "tick", Value: -1})
			return nil
		})
	}
	return nil
}

func (d dawdler) Process(ctx *topology.ProcessorContext[string, int64], r topology.Record[string, int64]) error {
	d.take(d.record)
	ctx.Forward(r)
	return nil
}

func (dawdler) Close() error { return nil }

func (d dawdler) take(t time.Duration) { (*d.w).now = (*d.w).now.Add(t) }

// dawdling starts a task whose transactions have shortTimeout. As its actor does, the world ends a Step after slow user code.
func dawdling(t *testing.T, d dawdler, interval time.Duration, opts ...topology.Option) *stateWorld {
	t.Helper()
	var w *stateWorld
	d.w = &w
	w = newStateWorld(t, nil, func(b *topology.Builder) {
		create := func() topology.Processor[string, int64, string, int64] { return d }
		topology.Process(topology.From(b, numbers), create).To(results, opts...)
	}, topology.ExactlyOnce(), topology.TransactionTimeout(shortTimeout))
	w.tune = func(c *task.Config) { c.Interrupted, c.CommitInterval = w.slow, interval }
	w.put("numbers", "k", 10, 1, 2, 3, 4, 5, 6)
	w.start()
	return w
}

// Goal: a transaction ends within its timeout as long as each call of user code does, whatever the commit interval is. Method:
// user code that moves the clock; the world notes how long transactions are open.
func TestTransactionsEndInTime(t *testing.T) {
	for name, c := range map[string]struct {
		dawdler
		interval time.Duration
	}{
		"slow records":             {dawdler: dawdler{record: 2 * time.Second}},
		"slow punctuations":        {dawdler: dawdler{punctuation: 2 * time.Second, every: 3 * time.Second}},
		"both":                     {dawdler: dawdler{record: 2 * time.Second, punctuation: 2 * time.Second, every: 5 * time.Second}},
		"a long interval":          {interval: time.Minute, dawdler: dawdler{every: time.Second}},
		"a long interval and slow": {interval: time.Minute, dawdler: dawdler{record: 2 * time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			w := dawdling(t, c.dawdler, c.interval)
			w.advance(3 * time.Minute)
			if w.failed != nil || w.offsets["numbers"] != 6 || w.longest >= shortTimeout {
				t.Fatalf("committed up to %d, the longest transaction took %s: %v", w.offsets["numbers"], w.longest, w.failed)
			}
		})
	}
}

// Goal: the timeout that counts is the cluster's limit, where that is lower. Method: a long commit interval and a twentieth as the limit.
func TestTransactionsEndWithinTheLimit(t *testing.T) {
	const limit = shortTimeout / 20
	w := newStateWorld(t, nil, func(b *topology.Builder) { topology.From(b, numbers).To(results) },
		topology.ExactlyOnce(), topology.TransactionTimeout(shortTimeout))
	w.tune = func(c *task.Config) { c.CommitInterval, c.MaxTransactionTimeout = time.Minute, limit }
	w.put("numbers", "k", 10, 1, 2, 3)
	w.start()
	if w.advance(limit); w.failed != nil || w.offsets["numbers"] != 3 {
		t.Fatalf("committed up to %d: %v", w.offsets["numbers"], w.failed)
	}
}

// Goal: user code that has waited for a transaction goes on also where there was nothing to commit, and so no answer comes. Method:
// slow punctuations whose outputs are skipped, since their topic does not exist.
func TestWaitEndsWithoutACommit(t *testing.T) {
	refused := 0
	skip := topology.OnError(func(context.Context, *topology.RecordError) topology.Decision { refused++; return topology.Skip })
	w := dawdling(t, dawdler{punctuation: time.Second, every: 5 * time.Second}, 0, skip)
	w.missing = results.Name
	if w.advance(10 * time.Minute); refused < 100 || w.failed != nil {
		t.Fatalf("%d outputs were skipped in ten minutes: %v", refused, w.failed)
	}
}

package topology_test

import (
	"context"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// nowhere is a runtime that takes what is sent and forgets it.
type nowhere struct{}

func (nowhere) Context() context.Context                           { return context.Background() }
func (nowhere) Task() string                                       { return "bench/0_0" }
func (nowhere) Partition() record.Partition                        { return 0 }
func (nowhere) Now() time.Time                                     { return time.UnixMilli(0) }
func (nowhere) Send(*plan.Node, string, *record.Record) error      { return nil }
func (nowhere) Rows(*plan.Store) (plan.Rows, error)                { return nil, nil }
func (nowhere) CountLate(*plan.Node)                               {}
func (nowhere) CountSkipped(*plan.Node, string)                    {}
func (nowhere) Refuse(_ plan.Stage, _ *plan.Node, err error) error { return err }

// BenchmarkChain measures decode, filter, two mapValues and peek: the operators alone, a record at a time.
func BenchmarkChain(b *testing.B) {
	numbers := topology.NewTopic("numbers", serde.String, serde.Int64)
	builder := topology.NewBuilder("bench")
	s := topology.From(builder, numbers).Filter(func(_ string, v int64) bool { return v > 0 })
	s = topology.MapValues(s, func(v int64) int64 { return v + 1 })
	var sum int64
	topology.MapValues(s, func(v int64) int64 { return v * 2 }).Peek(func(_ string, v int64) { sum += v })
	topo, err := builder.Build()
	if err != nil {
		b.Fatal(err)
	}
	in, err := topo.Graph().Subs[0].Open(nowhere{})
	if err != nil {
		b.Fatal(err)
	}
	raw := record.Record{Key: []byte("key"), Value: []byte{7: 7}, TimestampMs: 1_700_000_000_000}
	chain := in.Chains()[0]
	b.ReportAllocs()
	for b.Loop() {
		if err := chain.Process(&raw); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkTask measures the text transformer through a whole task: a fetched batch of 1000 records is
// checked, read, processed, encoded and built into a batch, which is acknowledged at once. It reports time
// per record.
func BenchmarkTask(b *testing.B) { benchTask(b, nil) }

// BenchmarkTaskWatched is BenchmarkTask with a watcher, as a host gives one. With tracing a second passes between two batches, so
// that every record has a trace.
func BenchmarkTaskWatched(b *testing.B) {
	b.Run("tracing=off", func(b *testing.B) { benchTask(b, &totals{}) })
	b.Run("tracing=all", func(b *testing.B) { benchTask(b, &totals{tracing: true}) })
}

func benchTask(b *testing.B, watcher *totals) {
	topo, err := textTransformer()
	if err != nil {
		b.Fatal(err)
	}
	cfg := task.Config{ID: task.ID{App: topo.App()}, Graph: topo.Graph()}
	if watcher != nil {
		task.Watch(&cfg, watcher)
	}
	core, err := task.New(cfg)
	if err != nil {
		b.Fatal(err)
	}
	const records = 1000
	var builder record.Builder
	for range records {
		line := "a line of text as it is found in a book of ordinary length"
		_ = builder.Append(&record.Record{Value: []byte(line)})
	}
	batch, err := builder.Build(0, record.CodecNone)
	if err != nil {
		b.Fatal(err)
	}
	now := time.UnixMilli(0)
	step := func(in task.Input) task.Effects {
		e, err := core.Step(now, in)
		if err != nil {
			b.Fatal(err)
		}
		return e
	}
	from := record.Offset(-1) // what it wants next
	var answer func(task.Effects)
	answer = func(e task.Effects) {
		for _, f := range e.Fetch {
			from = f.From
		}
		for _, d := range e.Describe {
			answer(step(task.Described{Topic: d.Topic, Partitions: 1}))
		}
		for _, s := range e.Send {
			answer(step(task.Sent{Seq: s.Seq}))
		}
		if e.Commit != nil {
			answer(step(task.Committed{}))
		}
	}
	step(task.Open{})
	at := task.Position{Topic: Lines.Name, Committed: task.NotCommitted, End: 1 << 40}
	answer(step(task.Located{Positions: []task.Position{at}}))
	b.SetBytes(int64(len(batch)))
	b.ReportAllocs()
	for b.Loop() {
		if from < 0 {
			b.Fatal("the task wants no more records")
		}
		record.Batch(batch).SetBaseOffset(from)
		if from = -1; watcher != nil && watcher.tracing {
			now = now.Add(time.Second)
		}
		answer(step(task.Fetched{Topic: Lines.Name, Batches: [][]byte{batch}}))
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/records, "ns/record")
}

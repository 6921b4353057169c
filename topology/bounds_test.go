//go:build node || integration

package topology_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/batchtest"
	"github.com/millstream-io/millstream/topology/task"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

var (
	readings = topology.NewTopic("readings", serde.String, serde.Int64)
	summed   = topology.NewTopic("summed", serde.String, serde.Int64)
)

func bounded(t testing.TB, build func(*topology.Builder), opts ...topology.BuilderOption) *topology.Topology {
	t.Helper()
	b := topology.NewBuilder("app", opts...)
	build(b)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topo
}

func copyReadings(b *topology.Builder) { topology.From(b, readings).To(summed) }

// measure sends values as one batch to each partition, each at its own number of milliseconds. They have no key, and take turns.
func measure(d *tt.Driver, values ...int64) {
	var all []topology.Record[string, int64]
	for _, v := range values {
		all = append(all, topology.Record[string, int64]{NullKey: true, Value: v, Meta: topology.Meta{Time: time.UnixMilli(v)}})
	}
	tt.SendBatch(d, readings, all...)
}

func expectSummed(t *testing.T, d *tt.Driver, want ...int64) {
	t.Helper()
	var got []int64
	for _, r := range tt.Read(d, summed) {
		got = append(got, r.Value)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got %v, expected %v", got, want)
	}
}

// Goal: a run reads what lies within its bounds, also where these are inside a batch, beyond the end or hold nothing. Method: two
// partitions with 10, 30, 50, 70 and 20, 40, 60.
func TestBounds(t *testing.T) {
	type offsets = map[record.Partition]record.Offset
	at := func(ms int64) topology.Bound { return topology.AtTime(time.UnixMilli(ms)) }
	for _, c := range []struct {
		from, to topology.Bound
		want     []int64
	}{
		{topology.AtStart(), topology.AtEnd(), []int64{10, 20, 30, 40, 50, 60, 70}},
		{topology.AtOffset(1), topology.AtOffset(3), []int64{30, 40, 50, 60}},
		{topology.AtOffset(3), topology.AtOffset(1000), []int64{70}},
		{topology.AtOffset(900), topology.AtOffset(1000), nil},
		{topology.AtStart(), topology.AtOffset(0), nil},
		{topology.AtOffsets(offsets{0: 2}), topology.AtOffsets(offsets{1: 1, 7: 7}), []int64{20, 50, 70}},
		{at(30), at(60), []int64{30, 40, 50}},
		{at(61), at(1 << 40), []int64{70}},
		{at(60), topology.AtOffset(1), nil},
	} {
		t.Run(fmt.Sprint(c.from, " to ", c.to), func(t *testing.T) {
			d := tt.New(t, bounded(t, copyReadings, topology.Between(c.from, c.to)), tt.Partitions(2))
			measure(d, 10, 20, 30, 40, 50, 60, 70)
			d.RunToEnd()
			expectSummed(t, d, c.want...)
		})
	}
}

// Goal: bounds of one source count for that one, and the others are read to their ends; a topic that the topology writes itself is
// read until nothing more comes, and an empty one holds nobody up.
func TestBoundsOfSources(t *testing.T) {
	between, empty := topology.NewTopic("between", serde.String, serde.Int64), topology.NewTopic("empty", serde.String, serde.Int64)
	topo := bounded(t, func(b *topology.Builder) {
		topology.From(b, between).Merge(topology.From(b, empty)).To(summed)
		topology.From(b, readings, topology.Between(topology.AtOffset(1), topology.AtOffset(3))).To(between)
	})
	d := tt.New(t, topo)
	measure(d, 1, 2, 3, 4)
	d.RunToEnd()
	expectSummed(t, d, 2, 3)
	if text := topo.String(); !strings.Contains(text, "topic=readings bounds=[from offset 1 to offset 3]") {
		t.Error(text)
	}
}

// Goal: a run that is interrupted keeps the end that it began with; the next one reads what has come since, and nothing twice.
func TestEndIsKept(t *testing.T) {
	d := tt.New(t, bounded(t, copyReadings, topology.UntilEnd(), topology.ExactlyOnce()), tt.Partitions(2))
	measure(d, 1, 2, 3)
	d.Restart()
	measure(d, 4, 5)
	d.LoseState()
	d.Stop()
	d.RunToEnd()
	expectSummed(t, d, 1, 2, 3)
	measure(d, 6)
	expectSummed(t, d)
	d.RunToEnd()
	expectSummed(t, d, 4, 5, 6)
	d.RunToEnd()
	expectSummed(t, d)
}

// sumsOfSums sums readings up in windows of 10 ms by whether they are even, and those results in windows of 100 ms.
func sumsOfSums(b *topology.Builder) {
	plus := func(a, b int64) int64 { return a + b }
	byParity := topology.GroupBy(topology.From(b, readings), serde.String, func(_ string, v int64) string { return fmt.Sprint(v % 2) })
	short := topology.ReduceWindowed(byParity, topology.Tumbling(10*ms).Grace(time.Second), plus,
		topology.WindowKV("short", serde.String, serde.Int64), topology.EmitFinal())
	all := topology.GroupBy(short.ToStream(), serde.String, func(topology.Windowed[string], int64) string { return "all" })
	long := topology.ReduceWindowed(all, topology.Tumbling(100*ms).Grace(time.Second), plus,
		topology.WindowKV("long", serde.String, serde.Int64), topology.EmitFinal())
	topology.Map(long.ToStream(), func(w topology.Windowed[string], v int64) (string, int64) { return w.Key, v }).To(summed)
}

// Goal: at the end all windows are emitted, once and complete, also those that are fed by the last results of others, whenever
// the tasks crash. For a later run these windows are over, and newer ones are not.
func TestEndClosesWindows(t *testing.T) {
	topo := bounded(t, sumsOfSums, topology.UntilEnd(), topology.ExactlyOnce())
	for crash := 0; crash < 400; crash += 3 {
		d := tt.New(t, topo, tt.Partitions(3))
		measure(d, 1, 2, 13, 14, 105, 116)
		d.CrashAfter(crash)
		d.RunToEnd()
		d.CrashAfter(0)
		expectSummed(t, d, 30, 221)
		measure(d, 117, 5000)
		d.RunToEnd()
		if expectSummed(t, d, 5000); t.Failed() {
			t.Fatalf("crash after %d events", crash)
		}
	}
}

// Goal: no window is closed by the clock while a run still has records for it. Method: a record before a repartition topic is
// tried again for a minute.
func TestNoIdleTimeInBoundedRun(t *testing.T) {
	tries := 0
	d := tt.New(t, bounded(t, func(b *topology.Builder) {
		slow := topology.TryMapValues(topology.From(b, readings), func(_ context.Context, r topology.Record[string, int64]) (int64, error) {
			if tries++; tries == 2 {
				return 0, fmt.Errorf("not yet %d", r.Value)
			}
			return r.Value, nil
		}, topology.OnError(topology.RetryAfter(time.Minute).Always))
		all := topology.GroupBy(slow, serde.String, func(string, int64) string { return "all" })
		sums := topology.ReduceWindowed(all, topology.Tumbling(10*ms).Grace(0), func(a, b int64) int64 { return a + b },
			topology.WindowKV("sums", serde.String, serde.Int64), topology.EmitFinal())
		topology.Map(sums.ToStream(), func(w topology.Windowed[string], v int64) (string, int64) { return w.Key, v }).To(summed)
	}, topology.UntilEnd(), topology.IdleAfter(time.Second)))
	measure(d, 1, 2)
	d.RunToEnd()
	expectSummed(t, d, 3)
}

// hoarder forwards the sum of what has come when its schedule says so.
type hoarder struct {
	by  topology.TimeKind
	sum int64
}

func (h *hoarder) Init(ctx *topology.ProcessorContext[string, int64]) error {
	ctx.Schedule(time.Hour, h.by, func(time.Time) error {
		ctx.Forward(topology.Record[string, int64]{Key: "sum", Value: h.sum})
		return nil
	})
	return nil
}

func (h *hoarder) Process(_ *topology.ProcessorContext[string, int64], r topology.Record[string, int64]) error {
	h.sum += r.Value
	return nil
}

func (*hoarder) Close() error { return nil }

// Goal: every schedule has one last turn, and none after that; slow calls before it and after it are waited for.
func TestLastTurns(t *testing.T) {
	double := func(_ context.Context, r topology.Record[string, int64]) (int64, error) { return 2 * r.Value, nil }
	for _, by := range []topology.TimeKind{topology.WallClockTime, topology.StreamTime} {
		d := tt.New(t, bounded(t, func(b *topology.Builder) {
			doubled := topology.Async(topology.From(b, readings), "front", 2, double).Repartition("all")
			sums := topology.Process(doubled, func() topology.Processor[string, int64, string, int64] { return &hoarder{by: by} })
			topology.Async(sums, "back", 2, double).To(summed)
		}, topology.UntilEnd()))
		measure(d, 1, 2, 3)
		d.RunToEnd()
		expectSummed(t, d, 24)
		d.Advance(3 * time.Hour)
		expectSummed(t, d)
	}
}

// Goal: a task that fails ends the run, and the next one goes on with it.
func TestFailureEndsBoundedRun(t *testing.T) {
	broken := true
	d := tt.New(t, bounded(t, func(b *topology.Builder) {
		topology.TryMapValues(topology.From(b, readings), func(_ context.Context, r topology.Record[string, int64]) (int64, error) {
			if broken && r.Value == 2 {
				return 0, fmt.Errorf("not %d", r.Value)
			}
			return r.Value, nil
		}).To(summed)
	}, topology.UntilEnd()))
	measure(d, 1, 2, 3)
	if d.RunToEnd(); d.Failed() == nil {
		t.Error("nothing has failed")
	}
	broken = false
	measure(d, 4)
	d.RunToEnd()
	expectSummed(t, d, 1, 2, 3)
}

// Goal: bounds that make no sense are told by Build, with their line.
func TestBoundsFaults(t *testing.T) {
	at := topology.AtOffset
	in := func(p record.Partition, o record.Offset) topology.Bound {
		return topology.AtOffsets(map[record.Partition]record.Offset{p: o})
	}
	for i, opts := range [][]topology.SourceOption{
		{topology.Between(at(2), at(1))}, {topology.Between(topology.AtEnd(), at(1))}, {topology.Between(at(0), topology.AtStart())},
		{topology.Between(at(-1), at(1))}, {topology.Between(topology.AtTime(time.Time{}), topology.AtEnd())},
		{topology.UntilEnd(), topology.FromLatest()}, {topology.Between(at(0), in(-1, 1))},
		{topology.Between(in(0, 2), in(0, 1))}, {topology.Between(in(0, 2), at(1))}, {topology.Between(at(2), in(0, 1))},
	} {
		b := topology.NewBuilder("app")
		topology.From(b, readings, opts...).To(summed)
		if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), "bound") || !strings.Contains(err.Error(), "bounds_test.go:") {
			t.Errorf("%d: %v", i, err)
		}
	}
}

// Goal: whatever a topology is made of, a bounded run ends, with what the batch evaluator gets, and nobody has to close its windows.
// Method: scenarios whose records are all there at the start, with a grace for any order between tasks, and a crash somewhere.
func TestBatchAsBoundedRun(t *testing.T) {
	for seed := range *batchSeeds {
		s := batchtest.Scenarios.Example(seed)
		if !s.AnyOrder() {
			continue
		}
		if s.Racing() {
			s = s.InTimeOrder()
		}
		topo, err := s.Build(time.Minute, topology.UntilEnd())
		if err != nil {
			t.Fatal(err)
		}
		d := tt.New(t, topo, tt.Partitions(s.Partitions), tt.Tune(func(c *task.Config) { c.MaxFetchBytes = 300 }))
		for _, in := range slices.Concat(s.Known(), s.Inputs()) {
			tt.SendRecord(d, in.To, in.Record)
		}
		d.CrashAfter(seed * 7 % 400)
		d.RunToEnd()
		d.CrashAfter(0)
		got := batchtest.Result{}
		for _, r := range tt.Read(d, batchtest.Finals) {
			if delete(got, r.Key); !r.NullValue {
				got[r.Key] = r.Value
			}
		}
		if !maps.Equal(got, s.Want()) {
			t.Errorf("seed %d: %s:\ngot      %v\nexpected %v", seed, s, got, s.Want())
		}
	}
}

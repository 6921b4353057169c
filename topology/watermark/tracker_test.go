package watermark_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// input is a partition of the topic "in": where it ends, and what its task has committed.
type input struct {
	end, next record.Offset
	newestMs  int64
}

// Goal: the watermark of a repartition topic is the minimum of its writers' inputs that are not idle; an input with lag never is.
// Method: surveys of two partitions, step by step.
func TestWatermarkOfARepartitionTopic(t *testing.T) {
	b := topology.NewBuilder("app")
	byValue := topology.GroupBy(topology.From(b, topology.NewTopic("in", serde.String, serde.String)), serde.String,
		func(_, v string) string { return v })
	topology.CountWindowed(byValue, topology.Tumbling(time.Second), topology.WindowKV("counts", serde.String, serde.Int64))
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	tracker, now := watermark.NewTracker(topo.Graph(), 3*time.Second), time.Unix(0, 0)
	for _, step := range []struct {
		what   string
		after  time.Duration
		inputs [2]input
		wantMs int64
		heldBy record.Partition // -1: none
	}{
		{"one task has not begun", 0, [2]input{{9, 9, 900}, {9, -1, watermark.None}}, watermark.None, 1},
		{"it has begun", time.Second, [2]input{{9, 9, 900}, {9, 2, 200}}, 200, 1},
		{"it has stalled with lag", time.Hour, [2]input{{9, 9, 900}, {9, 2, 200}}, 200, 1},
		{"all are idle", time.Second, [2]input{{9, 9, 900}, {9, 9, 500}}, 900, -1},
		{"a record after the silence wakes both", time.Hour, [2]input{{10, 10, 2000}, {9, 9, 500}}, 500, 1},
		{"the other stays silent", 4 * time.Second, [2]input{{11, 11, 3000}, {9, 9, 500}}, 3000, 0},
	} {
		r := tracker.Plan(watermark.Catalog{Partitions: func(string) int { return 2 }})
		for i, p := range r.Groups[0].Partitions {
			in := step.inputs[p.Number]
			r.Groups[0].Partitions[i].Next = in.next
			r.Groups[0].Partitions[i].Times = watermark.Times{NewestMs: in.newestMs, PendingMs: watermark.Never}
		}
		for i, e := range r.Ends {
			r.Ends[i].End, r.Ends[i].Known = step.inputs[e.Number].end, true
		}
		now = now.Add(step.after)
		m, _ := tracker.Observe(now, r).Mark(topo.Graph().Repartitions[0].Topic, 0)
		want := plan.Hold{App: "app", Topic: "in", Partition: step.heldBy, Reason: plan.HoldOldest}
		if step.heldBy < 0 {
			want = plan.Hold{}
		}
		if m.TimeMs != step.wantMs || m.HeldBy != want {
			t.Errorf("%s: %d, held by %v; want %d, %v", step.what, m.TimeMs, m.HeldBy, step.wantMs, want)
		}
	}
}

// Goal: a reader never passes a mark before its end, and has the newest one at the end, however many were thinned out. Method: seeded
// marks whose time is their end, and a reader that is far behind.
func TestQueueNeverRunsAhead(t *testing.T) {
	for seed := range uint64(20) {
		r, q := rand.New(rand.NewPCG(seed, 0)), watermark.NewQueue()
		var end, position record.Offset
		for range 5000 {
			end += record.Offset(r.IntN(10))
			q.Push(watermark.Mark{End: end, TimeMs: int64(end)})
			before := q.Passed.TimeMs
			position = min(end, position+record.Offset(r.IntN(int(seed)+1)))
			if q.Pass(position); q.Passed.TimeMs > int64(position) || q.Passed.TimeMs < before {
				t.Fatalf("seed %d: the time goes from %d to %d at offset %d", seed, before, q.Passed.TimeMs, position)
			}
		}
		if q.Pass(end); !q.Drained() || q.Passed.TimeMs != int64(end) {
			t.Errorf("seed %d: %d at the end, %d", seed, q.Passed.TimeMs, end)
		}
	}
}

package live

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// noteAt gives an Hour the sample of a single node, which has used half a core.
func noteAt(h *Hour, second int64, topics []Shape, s NodeSample) {
	if s.ID = 1; s.Part != nil {
		s.Part.Uptime, s.Part.CPUSeconds, s.Part.MemoryBytes = time.Duration(second)*time.Second, float64(second)/2, 5e8
	}
	h.Note(Sample{AtMs: 1000 * second, Seats: []NodeSample{s}, Topics: topics, Leader: func(string, record.Partition) record.MemberID {
		return 1
	}})
}

// Goal: the history has the last hour, with gaps where nothing was measured, and loses no burst. Method: a steady load for two hours;
// then the node is silent, sampling stops for a while, a step gets two samples, and the clock is set back.
func TestHour(t *testing.T) {
	h, topics := new(Hour), newWorld().topics
	steady := func(seconds ...int64) {
		for _, s := range seconds {
			noteAt(h, s, topics, consuming(10*s+7, 1, 10*s, 10*s))
		}
	}
	endsWith := func(kind, name, metric string, want ...float64) {
		t.Helper()
		if got := h.Of(kind, name).Series[metric]; len(got) != HourSteps || !slices.Equal(got[HourSteps-len(want):], want) {
			t.Fatalf("%s of %s: %v, want at its end %v", metric, kind, got, want)
		}
	}
	for s := int64(5); s < 7200; s += 10 {
		steady(s)
	}
	endsWith(OfCluster, "", "rate", slices.Repeat([]float64{20}, HourSteps)...)
	noteAt(h, 7205, topics, NodeSample{})
	steady(7215, 7255, 7265)
	endsWith(OfTopic, "t", "rate", 20, -1, 20, -1, -1, -1, -1, 20)
	endsWith(OfNode, "1", "cpu", 0.5, -1, 0.5, -1, -1, -1, -1, 0.5)
	endsWith(OfNode, "1", "memory_bytes", 5e8, -1, 5e8, -1, -1, -1, 5e8, 5e8)
	endsWith(OfGroup, "g", "lag", 14, -1, 14, -1, -1, -1, 14, 14)
	for _, s := range []int64{7273, 7275} {
		noteAt(h, s, topics, consuming(72657+4000, 1, 72650, 72650))
	}
	endsWith(OfTopic, "t", "rate", 20, 800)
	endsWith(OfGroup, "g", "rate", 20, 0)
	steady(105)
	endsWith(OfGroup, "g", "lag", append(slices.Repeat([]float64{-1}, HourSteps-1), 14)...)
}

func heapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Goal: the series take a bounded amount of memory, say what they leave out, and find room again. Method: too many names of each kind.
func TestHourIsBounded(t *testing.T) {
	h, before := new(Hour), heapBytes()
	h.advance(0)
	for kind := range hourKinds {
		for n := range 5000 {
			h.put(kind, fmt.Sprint(n), []float64{1, 1})
		}
	}
	if used := heapBytes() - before; used > 10e6 || h.Of(OfTopic, "0").Full || !h.Of(OfTopic, "4999").Full {
		t.Errorf("%d bytes; the last name has %+v", used, h.Of(OfTopic, "4999"))
	}
	h.advance(60_000)
	h.advance(70_000)
	if h.put(OfTopic, "4999", []float64{1, 1}); h.Of(OfTopic, "4999").Series["bytes"] == nil {
		t.Error("names that are gone keep their room")
	}
}

// Goal: a stored value keeps three digits. Method: all small integers, and random numbers of all sizes.
func TestDecimal(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for n := range 1001 {
		v := math.Pow(10, 22*r.Float64()-4)
		if got := toDecimal(v).value(); math.Abs(got-v) > max(v*0.005, 0.0005) || toDecimal(float64(n)).value() != float64(n) {
			t.Fatalf("%v became %v, and %d became %v", v, got, n, toDecimal(float64(n)).value())
		}
	}
}

// BenchmarkHour is one step of both histories at their worst: 1,000 topics whose 10,000 partitions all grow and are all stalled.
func BenchmarkHour(b *testing.B) {
	h, lags, before, step := new(Hour), new(History), heapBytes(), int64(0)
	for b.Loop() {
		b.StopTimer()
		step++
		topics, part := large(100 * step)
		_, first := large(100)
		part.Groups = first.Groups
		b.StartTimer()
		noteAt(h, 10*step, topics, NodeSample{Part: &part})
		lags.Note(step*StepMs, topics, []*Part{&part})
	}
	b.ReportMetric(float64(heapBytes()-before)/1e6, "heap-MB")
	runtime.KeepAlive([]any{h, lags})
}

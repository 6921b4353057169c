package live

import (
	"maps"
	"math"
	"slices"
	"strings"
)

// The kinds of things that an Hour has series of.
const (
	OfCluster   = "cluster"
	OfNode      = "node"
	OfTopic     = "topic"
	OfGroup     = "group"
	OfApp       = "app"
	OfConnector = "connector"
)

// HourSteps is the length of a series.
const HourSteps = 3_600_000 / StepMs

// unknown is the value of a step without a measurement.
const unknown = -1

// hourKinds has the metrics of each kind, of which the first is a rate, and how many names are kept. A series takes 720 bytes, so
// these limits come to 9 MB.
var hourKinds = map[string]struct {
	metrics []string
	limit   int
}{
	OfCluster:   {[]string{"rate", "lag_ms"}, 1},
	OfNode:      {[]string{"cpu", "memory_bytes"}, 100},
	OfTopic:     {[]string{"rate", "bytes"}, 3000},
	OfGroup:     {[]string{"rate", "lag", "lag_ms"}, 1000},
	OfApp:       {[]string{"rate", "lag", "lag_ms", "cpu"}, 300},
	OfConnector: {[]string{"rate", "lag", "lag_ms"}, 300},
}

// Hour is the metrics of a cluster over the last hour. The zero value is ready; it is not safe for concurrent use.
type Hour struct {
	core   Core
	kinds  map[string]map[string]*timeline
	nowMs  int64   // of the last sample
	step   int64   // the newest, counted from the Unix epoch
	spanMs int64   // the time that the samples of this step cover
	weight float64 // the last sample's share of it
}

// timeline has a series for each metric of its kind. The value of a step is at step % HourSteps.
type timeline struct {
	seen   int64 // the last step in which the name existed
	series [][HourSteps]decimal
}

// Series is the last hour of one topic, group or the like. Its JSON keys are stable.
type Series struct {
	StepMs  int64 `json:"step_ms"`
	UntilMs int64 `json:"until_ms"` // where the newest step ends
	// Series has HourSteps values for each metric that was measured, from the oldest on; -1 is a gap. Never null.
	Series map[string][]float64 `json:"series"`
	Full   bool                 `json:"full"` // there is no room for this name
}

// Fork is Core.Fork for the samples so far.
func (h *Hour) Fork() Core { return h.core.Fork() }

// Note records a sample. A step has the mean rates of its samples, and the other values of its last one.
func (h *Hour) Note(s Sample) {
	h.advance(s.AtMs)
	is := h.core.Step(s)
	rate := func(r float64) float64 { return knownIf(h.core.rated, r) }
	var written, longest float64
	noteEach(h, OfNode, is.Members, func(_ string, m Member) []float64 { return []float64{m.CPU, float64(m.MemoryBytes)} })
	noteEach(h, OfTopic, is.Topics, func(name string, t Topic) []float64 {
		if !t.Internal && !is.derived(name) {
			written += t.Rate
		}
		return []float64{knownIf(h.core.logs.topics[name].complete, rate(t.Rate)), float64(t.Bytes)}
	})
	lagging := func(complete bool, r float64, lag int64, d Delay) []float64 {
		if d.LagState != LagInactive {
			longest = max(longest, float64(d.ms(s.AtMs)))
		}
		return []float64{rate(r), knownIf(complete, float64(lag)), knownIf(complete, float64(d.ms(s.AtMs)))}
	}
	noteEach(h, OfGroup, is.Groups, func(_ string, g Group) []float64 {
		return lagging(allComplete(&h.core.logs, g.Topics), g.Rate, g.Lag, g.Delay)
	})
	noteEach(h, OfApp, is.Apps, func(_ string, a App) []float64 {
		return append(lagging(len(a.Inputs) > 0 && allComplete(&h.core.logs, a.Inputs), a.Rate, a.Lag, a.Delay), rate(a.CPU))
	})
	noteEach(h, OfConnector, is.Connectors, func(_ string, c Connector) []float64 {
		if c.Lag == nil {
			return []float64{rate(c.Rate)}
		}
		return lagging(allComplete(&h.core.logs, c.Topics), c.Rate, *c.Lag, c.Delay)
	})
	h.put(OfCluster, "", []float64{rate(written), longest})
}

// advance moves to the step of a time, and forgets the names that are gone: after an hour, or after a minute if room is short.
func (h *Hour) advance(nowMs int64) {
	step := nowMs / StepMs
	if h.kinds == nil || step < h.step-1 { // the clock was set back
		h.kinds, h.step, h.nowMs, h.spanMs = map[string]map[string]*timeline{}, step, nowMs, 0
		for kind := range hourKinds {
			h.kinds[kind] = map[string]*timeline{}
		}
	}
	if step > h.step {
		for kind, names := range h.kinds {
			keep := int64(HourSteps)
			if len(names) >= hourKinds[kind].limit {
				keep = 60_000 / StepMs
			}
			maps.DeleteFunc(names, func(_ string, t *timeline) bool { return h.step-t.seen >= keep })
		}
		h.step, h.spanMs = step, 0
	}
	span := max(nowMs-h.nowMs, 1)
	h.nowMs, h.spanMs = nowMs, h.spanMs+span
	h.weight = float64(span) / float64(h.spanMs)
}

func noteEach[V any](h *Hour, kind string, all map[string]V, values func(string, V) []float64) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		h.put(kind, name, values(name, all[name]))
	}
}

// put records values in the order of the kind's metrics.
func (h *Hour) put(kind, name string, values []float64) {
	t, metrics := h.kinds[kind][name], hourKinds[kind].metrics
	if t == nil {
		if len(h.kinds[kind]) >= hourKinds[kind].limit {
			return
		}
		t = &timeline{seen: h.step, series: make([][HourSteps]decimal, len(metrics))}
		h.kinds[kind][name], values[0] = t, unknown // a rate takes two samples
	}
	for step := max(t.seen, h.step-HourSteps) + 1; step <= h.step; step++ {
		for i := range t.series {
			t.series[i][hourSlot(step)] = 0
		}
	}
	t.seen = h.step
	for i, v := range values {
		switch at := &t.series[i][hourSlot(h.step)]; {
		case v < 0:
		case *at != 0 && (metrics[i] == "rate" || metrics[i] == "cpu"):
			*at = toDecimal(at.value() + (v-at.value())*h.weight)
		default:
			*at = toDecimal(v)
		}
	}
}

// Of returns the series of a name up to the last sample, which the caller owns. The cluster's name is empty.
func (h *Hour) Of(kind, name string) Series {
	all, t := Series{StepMs: StepMs, UntilMs: (h.step + 1) * StepMs, Series: map[string][]float64{}}, h.kinds[kind][name]
	if t == nil {
		all.Full = len(h.kinds[kind]) >= hourKinds[kind].limit
		return all
	}
	for i, metric := range hourKinds[kind].metrics {
		values := make([]float64, HourSteps)
		for n := range values {
			step := h.step - HourSteps + 1 + int64(n)
			values[n] = knownIf(step <= t.seen, t.series[i][hourSlot(step)].value())
		}
		if slices.Max(values) >= 0 {
			all.Series[metric] = values
		}
	}
	return all
}

func hourSlot(step int64) int64 { return (step%HourSteps + HourSteps) % HourSteps }

func knownIf(known bool, v float64) float64 {
	if !known {
		return unknown
	}
	return v
}

// allComplete reports whether the last sample has all partitions of the topics.
func allComplete[V any](l *logs, topics map[string]V) bool {
	for name := range topics {
		if e := l.topics[name]; e != nil && !e.complete {
			return false
		}
	}
	return true
}

// derived reports whether an application or a connector keeps a topic for itself.
func (s *State) derived(topic string) bool {
	if strings.HasSuffix(topic, "-changelog") || strings.HasSuffix(topic, "-repartition") {
		for i, c := range topic {
			if _, ofApp := s.Apps[topic[:i]]; ofApp && c == '-' {
				return true
			}
		}
	}
	return strings.HasPrefix(topic, "connect-") && strings.HasSuffix(topic, "-positions")
}

// decimal is a number from 0.001 on with three significant digits: 1000 × (exponent + 4) + digits. Its zero value is unknown.
type decimal uint16

func toDecimal(v float64) decimal {
	exponent, digits := -3, min(v, math.MaxInt64)*1000
	for ; digits >= 999.5; exponent++ {
		digits /= 10
	}
	return decimal(1000*(exponent+4) + int(math.Round(digits)))
}

func (d decimal) value() float64 {
	switch exponent, digits := int(d/1000)-4, float64(d%1000); {
	case d == 0:
		return unknown
	case exponent < 0:
		return digits / math.Pow10(-exponent)
	default:
		return digits * math.Pow10(exponent)
	}
}

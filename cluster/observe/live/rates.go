package live

import (
	"maps"
	"math"
	"time"
)

const (
	// longestSpan is how far apart two parts may be to give rates: an Hour may miss one sample.
	longestSpan = 25 * time.Second
	// longestCommit is the most time that the records of one commit are spread over.
	longestCommit = 10 * time.Second
	// commitSlack is how late the next commit may be before the rate of the last one ends.
	commitSlack = 1500 * time.Millisecond
)

// rates holds the per-second changes between the last two parts of one node. The zero value has seen no part.
type rates struct {
	part   *Part
	rated  bool      // the last two parts give rates
	logs   []float64 // parallel to part.Logs
	counts map[counter]float64
	rates  map[counter]float64
	paces  map[reader]map[int64]pace // by partition; only those with a recent commit
}

// counter identifies a monotonic counter.
type counter struct {
	what     measure
	of, item string
	serial   uint64
}

type measure uint8

const (
	appCPU measure = iota
	nodeCPU
	appInput
	appOutput
	operatorIn
	operatorOut
	connectorRecords // this and the following are known to start at 0 when first reported
	flowRecords
	flowBytes
)

type reader struct{ group, topic string }

// pace is the rate of a group in a partition. Commits are seconds apart, so it holds until the next one is due.
type pace struct {
	rate         float64
	moved, until time.Duration // of the node's uptime
}

// take makes p the newest part.
func (r *rates) take(p *Part) {
	was, counted := r.part, r.counts
	r.part, r.counts = p, countsOf(p)
	r.logs, r.rates = make([]float64, len(p.Logs)), map[counter]float64{}
	r.rated = was != nil && p.Uptime > was.Uptime && p.Uptime-was.Uptime <= longestSpan // uptime falls with a restart
	if !r.rated {
		r.paces = nil
		return
	}
	span, logs := p.Uptime-was.Uptime, was.Logs
	for i, log := range p.Logs {
		if old, ok := find(&logs, log.Topic, func(l Log) string { return l.Topic }); ok && old.Life == log.Life {
			var more int64
			pair(old.Bounds, log.Bounds, func(a, b [3]int64) { more += max(0, b[2]-a[2]) })
			r.logs[i] = float64(more) / span.Seconds()
		}
	}
	for c, n := range r.counts {
		if old, known := counted[c]; n > old && (known || c.what >= connectorRecords) {
			r.rates[c] = (n - old) / span.Seconds()
		}
	}
	r.takeGroups(was.Groups, span)
}

func (r *rates) takeGroups(was []GroupPart, span time.Duration) {
	now := r.part.Uptime
	for at, paces := range r.paces {
		maps.DeleteFunc(paces, func(_ int64, p pace) bool { return now-p.moved > longestCommit+commitSlack })
		if span > longestCommit/2 { // so long a span has its own commits, and an earlier rate would count records twice
			for partition, p := range paces {
				paces[partition] = pace{moved: p.moved}
			}
		}
		if len(paces) == 0 {
			delete(r.paces, at)
		}
	}
	for _, g := range r.part.Groups {
		old, _ := find(&was, g.Name, func(g GroupPart) string { return g.Name })
		for _, t := range g.Topics {
			before, _ := find(&old.Topics, t.Topic, func(p Positions) string { return p.Topic })
			pair(before.At, t.At, func(a, b [3]int64) {
				if a[1] >= 0 && b[1] > a[1] {
					took := max(span, time.Duration(min(max(0, b[2]-a[2]), longestCommit.Milliseconds()))*time.Millisecond)
					r.moved(reader{g.Name, t.Topic}, b[0], float64(b[1]-a[1])/took.Seconds(), took, old.Members > 0)
				}
			})
		}
	}
}

// moved records a commit. A single commit of a group without members may be an offset reset, which reads nothing.
func (r *rates) moved(at reader, partition int64, rate float64, took time.Duration, hasMembers bool) {
	if r.paces == nil {
		r.paces = map[reader]map[int64]pace{}
	}
	if r.paces[at] == nil {
		r.paces[at] = map[int64]pace{}
	}
	if _, lately := r.paces[at][partition]; !lately && !hasMembers {
		rate = 0
	}
	r.paces[at][partition] = pace{rate, r.part.Uptime, r.part.Uptime + took + commitSlack}
}

// reading is the rate of a group in a topic.
func (r *rates) reading(group, topic string) float64 {
	var thousandths int64 // an integer, so that the order of the sum does not matter
	for _, p := range r.paces[reader{group, topic}] {
		if r.part.Uptime < p.until {
			thousandths += int64(min(p.rate, 1e12) * 1000)
		}
	}
	return float64(thousandths) / 1000
}

func (r *rates) of(what measure, of, item string) float64 {
	return r.rates[counter{what: what, of: of, item: item}]
}

func countsOf(p *Part) map[counter]float64 {
	all := make(map[counter]float64, 2*len(p.Flows))
	note := func(what measure, of, item string, n int64) {
		all[counter{what: what, of: of, item: item}] = float64(n)
	}
	all[counter{what: nodeCPU}] = p.CPUSeconds
	for _, a := range p.Apps {
		all[counter{what: appCPU, of: a.Name}] = a.CPUSeconds
		for _, t := range a.Inputs {
			note(appInput, a.Name, t.Topic, t.Records)
		}
		for _, t := range a.Outputs {
			note(appOutput, a.Name, t.Topic, t.Records)
		}
		for _, o := range a.Operators {
			note(operatorIn, a.Name, o.Node, o.In)
			note(operatorOut, a.Name, o.Node, o.Out)
		}
	}
	for _, c := range p.Connectors {
		for topic, n := range c.Records {
			note(connectorRecords, c.Name, topic, n)
		}
	}
	for _, f := range p.Flows {
		all[counter{what: flowRecords, serial: f.Serial}] = float64(f.Records)
		all[counter{what: flowBytes, serial: f.Serial}] = float64(f.Bytes)
	}
	return all
}

// find looks up a name in a list sorted by name, and drops the elements before it: lookups come in the same order.
func find[T any](rest *[]T, name string, nameOf func(T) string) (found T, ok bool) {
	for ; len(*rest) > 0; *rest = (*rest)[1:] {
		switch first := (*rest)[0]; {
		case nameOf(first) == name:
			return first, true
		case nameOf(first) > name:
			return found, false
		}
	}
	return found, false
}

// pair calls f for the partitions that two ascending lists have in common.
func pair(was, is [][3]int64, f func(a, b [3]int64)) {
	for len(was) > 0 && len(is) > 0 {
		switch {
		case was[0][0] < is[0][0]:
			was = was[1:]
		case was[0][0] > is[0][0]:
			is = is[1:]
		default:
			f(was[0], is[0])
			was, is = was[1:], is[1:]
		}
	}
}

// add sums rates, rounded to three significant digits and at most three decimals, so that a steady rate seldom changes.
func add(a, b float64) float64 {
	sum := min(a+b, 1e15)
	if !(sum > 0) {
		return 0
	}
	digits := math.Floor(math.Log10(sum)) - 2
	if digits >= 0 {
		return math.Round(sum/math.Pow(10, digits)) * math.Pow(10, digits)
	}
	scale := math.Pow(10, min(3, -digits))
	return math.Round(sum*scale) / scale
}

package jobs

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
)

// counter identifies one counter of a report.
type counter struct{ kind, name string }

// eachCounter lets visit read and change the counters of a report.
func eachCounter(r *app.Report, visit func(counter, *int64)) {
	for i, o := range r.Operators {
		visit(counter{"in", o.Node}, &r.Operators[i].In)
		visit(counter{"out", o.Node}, &r.Operators[i].Out)
	}
	for i, t := range r.Inputs {
		visit(counter{"read", t.Topic}, &r.Inputs[i].Records)
	}
	for i, t := range r.Outputs {
		visit(counter{"written", t.Topic}, &r.Outputs[i].Records)
	}
	micros := int64(r.Usage.CPUSeconds * 1e6)
	visit(counter{kind: "cpu"}, &micros)
	r.Usage.CPUSeconds = float64(micros) / 1e6
}

// sumCounts sets the counts of r to the sums of parts. Report.AddCounts would take quadratic time for parts with different names.
func sumCounts(r *app.Report, parts []app.Report) {
	var operators []app.Operator
	var inputs, outputs []app.Traffic
	sums := map[counter]int64{}
	for _, part := range parts {
		r.AddCounts(app.Report{Usage: part.Usage, Degraded: part.Degraded})
		operators, inputs, outputs = append(operators, part.Operators...), append(inputs, part.Inputs...), append(outputs, part.Outputs...)
		eachCounter(&part, func(c counter, n *int64) { sums[c] = min(sums[c]+*n, maxCount) })
	}
	topic := func(t app.Traffic) string { return t.Topic }
	r.Operators = distinct(operators, maxOperators, func(o app.Operator) string { return o.Node })
	r.Inputs, r.Outputs = distinct(inputs, maxTopics, topic), distinct(outputs, maxTopics, topic)
	for _, list := range [][]app.Traffic{r.Inputs, r.Outputs} {
		slices.SortFunc(list, func(a, b app.Traffic) int { return cmp.Compare(a.Topic, b.Topic) })
	}
	eachCounter(r, func(c counter, n *int64) { *n = sums[c] })
}

// distinct returns the first n items that have different names. It is never nil.
func distinct[T any](all []T, n int, name func(T) string) []T {
	some, seen := []T{}, map[string]bool{}
	for _, item := range all {
		if len(some) < n && !seen[name(item)] {
			some, seen[name(item)] = append(some, item), true
		}
	}
	return some
}

// freshUptime is the age up to which an instance's first status counts as recent work.
const freshUptime = 2 * jobreport.StatusInterval

// smoother turns the counters of an instance, which jump with each status, into ones that rise steadily, one interval late. The live
// feed samples as often as a job reports, and would otherwise show rates of zero and of twice the truth.
//
// Example: a counter is reported as 1,000, and a second later as 3,000. From then on its value rises from 1,000: it is 2,000 after half
// a second, and stays at 3,000 if the next status is late. If the first status that this coordinator gets is from an old instance, its
// counts become the base, or they would show as one second's work.
type smoother struct {
	at       time.Time         // of the last status
	from, to map[counter]int64 // the values at that time, and one interval later
	base     map[counter]int64 // what the instance had counted before it came to this coordinator
}

func (s *smoother) take(now time.Time, status *jobreport.Status) {
	from, to := map[counter]int64{}, map[counter]int64{}
	eachCounter(&status.Report, func(c counter, n *int64) { from[c], to[c] = s.value(now, c), *n })
	if s.to == nil && status.UptimeMs > freshUptime.Milliseconds() {
		from, s.base = to, to
	}
	s.at, s.from, s.to = now, from, to
}

func (s *smoother) value(now time.Time, c counter) int64 {
	share := min(max(float64(now.Sub(s.at))/float64(jobreport.StatusInterval), 0), 1)
	return s.from[c] + int64(share*float64(s.to[c]-s.from[c]))
}

// apply returns a copy of the last report with smooth counters.
func (s *smoother) apply(now time.Time, r app.Report) app.Report {
	r.Operators, r.Inputs, r.Outputs = slices.Clone(r.Operators), slices.Clone(r.Inputs), slices.Clone(r.Outputs)
	eachCounter(&r, func(c counter, n *int64) { *n = max(s.value(now, c)-s.base[c], 0) })
	return r
}

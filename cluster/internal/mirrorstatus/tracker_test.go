package mirrorstatus

import (
	"encoding/json"
	"maps"
	"math"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// Goal: the gain is that of the lag, not of the copy, and a partition that joins does not count as a loss. Method: a report each second
// of a task that copies 30 offsets while the source grows by 20.
func TestGain(t *testing.T) {
	var k Tracker
	for second := range int64(40) {
		rows := []mirror.TopicProgress{row("a", 1, copying, 1000-10*second, func(r *mirror.TopicProgress) { r.OffsetsPerSecond = 30 })}
		if second >= 25 {
			rows = append(rows, row("a", 1, copying, 5000))
		}
		r, _ := k.Observe(now.Add(time.Duration(second)*time.Second), mirror.Progress{Topics: rows})
		gain, known := r.Gains["a"]
		if wantKnown := second >= 2 && (second < 25 || second >= 32); known != wantKnown || known && gain != 10 {
			t.Errorf("second %d: gain %v, known %t", second, gain, known)
		}
	}
}

// Goal: counters never fall, and any report can be encoded. Method: a topic goes while another is copied; a rate is not a number.
func TestCountersAndRates(t *testing.T) {
	copied := func(name string, records int64) mirror.TopicProgress {
		return mirror.TopicProgress{Name: name, CopiedRecords: records, CopiedBytes: 10 * records, BytesPerSecond: math.NaN()}
	}
	var k Tracker
	for i, step := range []struct {
		rows []mirror.TopicProgress
		want int64
	}{
		{[]mirror.TopicProgress{copied("a", 5), copied("a", 2), copied("b", 1)}, 8},
		{[]mirror.TopicProgress{copied("b", 4)}, 3},
		{[]mirror.TopicProgress{copied("a", 1), copied("b", 4)}, 1},
	} {
		r, more := k.Observe(now, mirror.Progress{Topics: step.rows})
		if _, err := json.Marshal(r); err != nil || more != (Copied{step.want, 10 * step.want}) {
			t.Errorf("step %d: %+v, %v", i, more, err)
		}
	}
}

// Goal: the metrics show no lag of zero while the source is not read. Method: a table of reports.
func TestMetrics(t *testing.T) {
	late := func(r *mirror.TopicProgress) { r.LagMs = 700 }
	for name, c := range map[string]struct {
		task    Task
		running bool
		want    TaskMetrics
	}{
		"following": {running(row("a", 1, following, 3, late), row("b", 1, following, 4)), true, TaskMetrics{LagRecords: 7, LagMs: 700}},
		"source away": {
			running(row("a", 1, waiting, 0, aged(time.Minute)), row("a", 1, waiting, 0)), true,
			TaskMetrics{LagRecords: -1, LagMs: 60_000, Waiting: 1},
		},
		"attempt ended": {running(row("a", 1, following, 0, aged(time.Second))), false, TaskMetrics{LagRecords: -1, LagMs: 1000, Waiting: 1}},
		"never checked": {running(row("a", 1, copying, 0, unchecked)), true, TaskMetrics{LagRecords: -1, LagMs: -1}},
		"one stopped": {
			running(row("a", 1, stopped, 9, aged(time.Hour)), row("b", 1, following, 2)), true, TaskMetrics{LagRecords: 2, Stopped: 1},
		},
	} {
		if got := MetricsOf(c.task.Report, c.running, now); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

// Goal: a topic's readers learn of its stop, its records beyond the cut and its doubts, and of nothing else. Method: a topic of each sort.
func TestTopicWarnings(t *testing.T) {
	r := Report{Progress: mirror.Progress{Doubts: map[string]string{"doubted": "why", "stopped": "less grave"}, Topics: []mirror.TopicProgress{
		{Name: "fine", State: mirror.StateFollowing}, {Name: "stopped", State: mirror.StateStopped, Reason: "it was recreated"},
		{Name: "promoted", State: mirror.StatePromoted}, {Name: "overtaken", State: mirror.StatePromoted, BeyondCut: 1},
	}}}
	want := map[string]string{
		"doubted": "why", "stopped": "topic stopped is stopped: it was recreated",
		"overtaken": "the source has records of topic overtaken beyond the cut, which are not here",
	}
	if got := r.TopicWarnings(); !maps.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

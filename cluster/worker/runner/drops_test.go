//go:build node || integration

package runner_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// opened runs an attempt with a new Progress, as on another node, until it has opened, and returns its status.
func (w *world) opened(l runner.Attempt, later time.Duration) runner.Status {
	w.Helper()
	l.Task.Now = func() time.Time { return time.Now().Add(later) }
	attempt := w.start(l)
	w.until("it has opened", func() bool { return l.Progress.Status().Opened })
	w.must(attempt.stop())
	return l.Progress.Status()
}

// Goal: a sink's count is neither lost nor doubled, and ends after its hour. Method: of two dead letters, the second is beyond the
// committed offset, so the next attempt meets it again.
func TestDropsOfASinkOutlastAttempts(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 10, 1)
	there := &target{held: map[connect.Partition]record.Offset{{Topic: w.name}: 4}}
	for range 2 {
		l := w.attempt(there.plugin())
		l.Transform = func(r *connect.Record) (bool, error) {
			if r.Value.Tree == "2" || r.Value.Tree == "7" {
				return false, errBad
			}
			return true, nil
		}
		attempt := w.start(l)
		w.until("it has read all", func() bool { return l.Progress.Status().Dead > 0 })
		if w.must(attempt.stop()); l.Progress.Status().Degraded.Records != 2 {
			t.Fatalf("status %+v", l.Progress.Status())
		}
	}
	if d := w.opened(w.attempt(there.plugin()), 0).Degraded; d.String() != "1 record: dead letter ("+w.name+"/0@2)" {
		t.Errorf("without the transform: %v", d)
	}
	if d := w.opened(w.attempt(there.plugin()), app.DegradedFor).Degraded; d.Any() {
		t.Errorf("after an hour: %v", d)
	}
}

// Goal: a record that a Bookkeeper has rejected is counted before the sink writes on. Method: its next write fails.
func TestDropsOfABookkeeperAreKeptAtOnce(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 2, 1)
	there := &target{refuse: func(records []connect.Record) error {
		if find(records, "0") >= 0 {
			return connect.Unfit(errBad)
		}
		return errCrash
	}}
	p := there.plugin()
	p.Sink = func(connect.Task) connect.Sink { return bookkeeper{taker{there}, new(map[connect.Partition]string)} }
	w.ends(w.attempt(p), errCrash)
	if d := w.opened(w.attempt((&target{}).plugin()), 0).Degraded; d.Records != 1 {
		t.Errorf("in the next attempt: %v", d)
	}
}

// reporter is a source that reports a loss when it opens.
type reporter struct {
	connect.Source
	keep func(subject, warning string)
}

func (r *reporter) ReportTo(keep func(subject, warning string)) { r.keep = keep }

func (r *reporter) Open(ctx context.Context, from connect.Resume) error {
	r.keep("loss", "messages are lost")
	return r.Source.Open(ctx, from)
}

// Goal: a source's count and warnings outlast its attempt and its task, for an hour. Method: task 1 has both, and task 0 replaces it.
func TestDropsOfASourceOutlastAttempts(t *testing.T) {
	w := newWorld(t, 1)
	s := w.script(2, 5)
	l := w.place(s.plugin(), 2)[1]
	l.Value = text{"1-3", errBad}
	l.Plugin.Source = func(t connect.Task) connect.Source { return &reporter{Source: s.plugin().Source(t)} }
	w.ends(l, nil)
	s.endless = true
	for range 2 {
		if st := w.opened(w.attempt(s.plugin()), 0); st.Degraded.Records != 1 || !slices.Equal(st.Warnings, []string{"messages are lost"}) {
			t.Fatalf("status %+v", st)
		}
	}
	if st := w.opened(w.attempt(s.plugin()), app.DegradedFor); st.Degraded.Any() || len(st.Warnings) > 0 {
		t.Errorf("after an hour: %+v", st)
	}
}

//go:build node || integration

package runner_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/worker/runner"
)

// hasty lets fetches return in real time, whatever the task's clock says.
type hasty struct{ runner.Port }

func (h hasty) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	f.Deadline = time.Now().Add(20 * time.Millisecond)
	return h.Port.Fetch(f, done)
}

// Goal: records behind a lasting transaction count as lag, and are a warning after the longest timeout, until it ends. Method: the
// task's clock jumps.
func TestSinkShowsWithheldRecords(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 2, 1)
	var later atomic.Int64
	there := &target{}
	l := w.attempt(there.plugin())
	l.Port, l.Task.Now = hasty{member}, func() time.Time { return time.Now().Add(time.Duration(later.Load())) }
	w.start(l)
	w.until("it has caught up", there.has(2, 2))
	w.openTransaction()
	w.fill(w.name, 2, 2, 1)
	w.until("it lags", func() bool {
		later.Add(int64(10 * time.Millisecond))
		return l.Progress.Status().LagRecords == 3
	})
	if warnings := l.Progress.Status().Warnings; len(warnings) > 0 {
		t.Fatal(warnings)
	}
	later.Add(int64(15 * time.Minute))
	w.until("it warns", func() bool {
		return warns(l, "an open transaction has held "+w.name+"/0 back at offset 2 for over 15m")
	})
	w.call(func(d time.Time, done func(error)) { member.AbortTransaction(who, w.name, d, done) })
	w.until("all is delivered", func() bool {
		s := l.Progress.Status()
		return there.has(4, 4)() && s.LagRecords == 0 && len(s.Warnings) == 0
	})
}

//go:build integration && linux

package matrix

import (
	"fmt"
	"net/http"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/harness"
)

const medianClock = "Retention, expiry and timers follow the median of the cluster's clocks. `cluster health` names the node. " +
	"The object store rejects its signatures, so its uploads and S3 sinks wait."

var _ = addEvent(event{
	name: "clock-at-start", title: "A node starts with a clock that is an hour ahead", group: failures, isTrouble: true, needsAll: true,
	effect: medianClock, remedy: "Correct the clock.", meanwhile: isServedWithoutStore,
	begin: func(w *world) func() {
		n := w.pick()
		w.end((*harness.Server).Kill, w.all()...) // so that it leads from the first moment
		w.change(func() { n.clockSeconds = int64(time.Hour.Seconds()) })
		w.start(w.all()...)
		w.holdClock(n, time.Hour)
		return func() { w.change(func() { n.clockSeconds = 0 }) }
	},
})

var _ = addEvent(event{
	name: "clock-ahead", title: "A node's clock jumps an hour ahead, and back again", group: failures, isTrouble: true,
	effect: medianClock, remedy: "Correct the clock.", meanwhile: isServedWithoutStore,
	begin: func(w *world) func() { return w.shiftClock(time.Hour) },
})

var _ = addEvent(event{
	name: "clock-back", title: "A node's clock jumps an hour back, and ahead again", group: failures, isTrouble: true,
	effect: medianClock, remedy: "Correct the clock.", meanwhile: isServedWithoutStore,
	begin: func(w *world) func() { return w.shiftClock(-time.Hour) },
})

func (w *world) shiftClock(by time.Duration) (correct func()) {
	n := w.pick()
	w.change(func() { n.clockSeconds = int64(by.Seconds()) })
	w.holdClock(n, by)
	return func() { w.change(func() { n.clockSeconds = 0 }) }
}

// holdClock waits until the node has the wrong time, and then for longer than the 30 seconds between two checks of retention.
func (w *world) holdClock(n *node, offset time.Duration) {
	check(w.t, retry(w.ctx, func() error {
		response, err := (&http.Client{Timeout: requestLimit}).Head("http://" + n.address() + httpPort + "/readyz")
		if err != nil {
			return err
		}
		_ = response.Body.Close()
		date, err := http.ParseTime(response.Header.Get("Date"))
		if err == nil && (time.Until(date)-offset).Abs() > time.Minute {
			err = fmt.Errorf("the clock of %s shows %v", n.name(), date)
		}
		return err
	}))
	w.awaitHealth(`clock`)
	check(w.t, backoff.Sleep(w.ctx, 32*time.Second))
}

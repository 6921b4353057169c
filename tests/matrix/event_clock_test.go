//go:build integration && linux

package matrix

import "time"

var _ = addEvent(event{
	name: "clock-ahead", title: "A node's clock jumps an hour ahead, and back again", group: failures, isTrouble: true,
	effect: "The node uses the median of the cluster's clocks.", remedy: "Correct the clock.",
	begin: func(w *world) func() { return w.shiftClock(time.Hour) },
})

var _ = addEvent(event{
	name: "clock-back", title: "A node's clock jumps an hour back, and ahead again", group: failures, isTrouble: true,
	effect: "The node uses the median of the cluster's clocks.", remedy: "Correct the clock.",
	begin: func(w *world) func() { return w.shiftClock(-time.Hour) },
})

func (w *world) shiftClock(by time.Duration) (correct func()) {
	n := w.pick()
	w.change(func() { n.clockSeconds = int64(by.Seconds()) })
	w.awaitLoad(30)
	return func() { w.change(func() { n.clockSeconds = 0 }) }
}

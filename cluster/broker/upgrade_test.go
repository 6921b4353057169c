package broker_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a hold is neither planned from an outdated table nor reported as done with one. Method: a second broker, whose table stops
// following the controller's before the plan, after it, or never.
func TestHoldNeedsACurrentTable(t *testing.T) {
	for catchUps, want := range []fault.Code{fault.RequestTimedOut, fault.RequestTimedOut, fault.None} {
		m := start(t, 0, nil)
		var table atomic.Pointer[placement.Table]
		table.Store(m.table.Load())
		left := catchUps
		settle := func(_ time.Time, done func(bool)) {
			if left--; left >= 0 {
				table.Store(m.table.Load())
			}
			done(left >= 0)
		}
		b := broker.New(broker.Config{Self: 1, Table: &table, Directory: m, Now: time.Now, Settle: settle})
		err := <-once(t, func(done func(error)) { b.AlterUpgrade(broker.Who{}, broker.HoldUpgrade, soon(), done) })
		if stored := m.table.Load().HeldAt != 0; fault.CodeOf(err) != want || stored != (catchUps > 0) {
			t.Errorf("after %d catch-ups: stored %v, error %v", catchUps, stored, err)
		}
	}
}

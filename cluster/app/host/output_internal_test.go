package host

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// fullCoordinator lets no transaction begin before a time.
type fullCoordinator struct {
	Port
	until time.Time
}

func (f fullCoordinator) Produce(_ caller.Who, _ Produce, _ time.Time, done func(Produced)) {
	if time.Now().Before(f.until) {
		done(Produced{Err: fault.New(fault.CoordinatorNotAvailable, "the disk is full")})
		return
	}
	done(Produced{})
}

// Goal: a task waits out a full disk also where that is its coordinator's, which says only that it is not available. Method: it is
// full for longer than a batch is tried otherwise.
func TestSendWaitsForItsCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &Host{c: Config{Port: fullCoordinator{until: time.Now().Add(2 * taskSendTime)}, Now: time.Now}}
		p := h.Ports(t.Context(), Placed{App: "app"}).(*taskPorts)
		p.out.transactor.Store(&Transactor{ID: "app/0_0"})
		var b record.Builder
		if err := b.Append(&record.Record{}); err != nil {
			t.Fatal(err)
		}
		frame, err := b.Build(0, record.CodecNone)
		if err != nil {
			t.Fatal(err)
		}
		sent := make(chan task.Sent, 1)
		p.Send(task.ID{App: "app"}, task.Send{Topic: "out", Frame: frame, Records: 1, Within: true}, func(s task.Sent) { sent <- s })
		if s := <-sent; s.Err != nil {
			t.Fatal(s.Err)
		}
	})
}

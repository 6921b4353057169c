package host

import (
	"errors"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/task"
)

type epochGiver struct {
	Port
	given bool
}

func (p *epochGiver) TakeOver(_ caller.Who, _ string, _ time.Duration, _ time.Time, done func(Transactor, error)) {
	p.given = true
	done(Transactor{}, nil)
}

// Goal: an attempt cannot use an epoch that it got after its application was fenced. Method: both results of Confirm.
func TestConfirmFollowsTakeOver(t *testing.T) {
	for _, want := range []error{nil, fault.Closing} {
		port := &epochGiver{}
		ctx := WithConfirm(t.Context(), func(done func(error)) {
			if !port.given {
				t.Error("a fence could come between the confirmation and the epoch")
			}
			done(want)
		})
		p := (&Host{c: Config{Port: port, Now: time.Now}}).Ports(ctx, Placed{}).(*taskPorts)
		var got task.TakenOver
		p.TakeOver(task.ID{App: "a"}, task.TakeOver{}, func(a task.TakenOver) { got = a })
		if !errors.Is(got.Err, want) || (p.out.transactor.Load() == nil) != (want != nil) {
			t.Errorf("got %v, want %v", got.Err, want)
		}
	}
}

package relay

import (
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// refusing is a node that answers ends of transactions with one error after the other.
type refusing struct {
	*fake
	with []fault.Code
}

func (r *refusing) Table() *placement.Table { return &placement.Table{} }

func (r *refusing) EndTransaction(_ broker.EndTransaction, done func(broker.EndedTransaction)) {
	code := r.with[0]
	r.with = r.with[1:]
	done(broker.EndedTransaction{Err: fault.New(code, "no")})
}

// Goal: a producer hears that it is fenced only of a commit that was asked for once. Method: a coordinator fences at once, and
// after it has gone with the first request.
func TestRepeatedCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestCluster(t, Options{}, on(1)).members[1]
		for want, with := range map[fault.Code][]fault.Code{
			fault.ProducerFenced:          {fault.ProducerFenced},
			fault.CoordinatorNotAvailable: {fault.NotCoordinator, fault.ProducerFenced},
		} {
			port := &refusing{h.fake, with}
			h.Inner, h.o.Port = port, port
			got := make(chan error, 1)
			h.EndTransaction(broker.EndTransaction{Commit: true}, func(e broker.EndedTransaction) { got <- e.Err })
			if err := <-got; fault.CodeOf(err) != want || len(port.with) > 0 {
				t.Errorf("after %v: %v, want %v", with, err, want)
			}
		}
	})
}

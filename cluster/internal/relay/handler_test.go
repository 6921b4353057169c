package relay

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
)

// waitingJob runs until its context ends.
type waitingJob struct{ deadline time.Time }

func (j waitingJob) until() time.Time { return j.deadline }

func (waitingJob) run(ctx context.Context, _ broker.Inner) any {
	<-ctx.Done()
	return nil
}

// Goal: a forwarded request does not keep a node from closing. Method: a job with an hour left.
func TestCloseEndsJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newTestCluster(t, Options{}, on(1)).members[1]
		began := time.Now()
		node.handler(route{member: 1}).Tell(waitingJob{began.Add(time.Hour)})
		synctest.Wait()
		node.o.System.Close()
		if took := time.Since(began); took > 0 {
			t.Errorf("closed after %s", took)
		}
	})
}

package relay

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/query"
)

// waitingJob runs until its context ends.
type waitingJob struct {
	deadline time.Time
	result   any
}

func (j waitingJob) until() time.Time { return j.deadline }

func (j waitingJob) run(ctx context.Context, _ broker.Inner) any {
	<-ctx.Done()
	return j.result
}

// Goal: a forwarded request does not keep a node from closing. Method: a job with an hour left.
func TestCloseEndsJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newTestCluster(t, Options{}, on(1)).members[1]
		began := time.Now()
		node.handler(route{member: 1}).Tell(waitingJob{deadline: began.Add(time.Hour)})
		synctest.Wait()
		node.o.System.Close()
		if took := time.Since(began); took > 0 {
			t.Errorf("closed after %s", took)
		}
	})
}

// Goal: the caller of a job that a closing node cuts short looks for another host, and a job that got done keeps its result.
// Method: jobs that return after the relay has closed.
func TestClosingAnswersCanceledJobs(t *testing.T) {
	for name, c := range map[string]struct {
		result any
		want   fault.Code
	}{
		"canceled":       {context.Canceled, fault.Closing},
		"canceled rows":  {rowAnswers{[]query.Answer{{Index: 0}, {Index: 1, Err: context.Canceled}}}, fault.Closing},
		"finished rows":  {rowAnswers{[]query.Answer{{Index: 0}}}, fault.None},
		"finished":       {nil, fault.None},
		"its own reason": {fault.New(fault.InvalidRequest, "no such task"), fault.InvalidRequest},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := newTestCluster(t, Options{}, on(1)).members[1]
			deadline, answer := time.Now().Add(time.Hour), make(chan error, 1)
			node.handler(route{member: 1}).Ask(deadline, waitingJob{deadline, c.result}, func(m any, err error) {
				if failure, ok := m.(error); ok {
					err = failure
				}
				answer <- err
			})
			synctest.Wait()
			node.Close()
			if err := <-answer; fault.CodeOf(err) != c.want {
				t.Errorf("%s: %v, want code %v", name, err, c.want)
			}
		})
	}
}

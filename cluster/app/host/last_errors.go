package host

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/topology/plan"
)

// routineRetries is how many retries of requests to the cluster, each within retryGap of the last, are not listed as errors. Every
// change of a leader causes some.
const (
	routineRetries = 6
	retryGap       = time.Minute
)

// logRefused lists the error of a record among the task's last errors. One that ends the attempt is left to logEnd.
func (o taskObserver) logRefused(e *plan.RecordError, d plan.Decision) {
	outcome := app.OutcomeRetried
	switch d {
	case plan.Fail:
		return
	case plan.Skip:
		outcome = app.OutcomeSkipped
	case plan.DeadLetter:
		outcome = app.OutcomeDeadLetter
	}
	o.attempt.errors.Add(app.TaskError{
		AtMs: o.h.c.Now().UnixMilli(), Outcome: outcome, Operator: e.Node.Title(), Message: e.Err.Error(),
		Topic: e.Topic, Partition: e.Partition, Offset: e.Offset,
	})
}

// logRetried lists a failed call of user code, or a request that keeps failing.
func (o taskObserver) logRetried(what string, err error) {
	now, p := o.h.c.Now(), o.passed
	if !strings.HasPrefix(what, "call ") {
		if now.Sub(p.retriedAt) > retryGap {
			p.retries = 0
		}
		if p.retries, p.retriedAt = p.retries+1, now; p.retries <= routineRetries {
			return
		}
	}
	o.attempt.errors.Add(app.TaskError{AtMs: now.UnixMilli(), Outcome: app.OutcomeRetried, Message: what + ": " + err.Error()})
}

// logEnd lists the error that has ended an attempt, once the task's state says what follows.
func (t *hostedTask) logEnd(now time.Time, err error) {
	if err == nil || t.aborted {
		return
	}
	e := app.TaskError{AtMs: now.UnixMilli(), Outcome: app.OutcomeRestarted, Message: err.Error()}
	if t.state == app.TaskFailed {
		e.Outcome = app.OutcomeFailed
	}
	e.Topic, e.Partition, e.Offset = FailedAt(err)
	t.errors.Add(e)
}

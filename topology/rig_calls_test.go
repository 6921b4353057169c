package topology_test

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/topology/plan"
)

// calls are those of the task's operators, or nil.
func (k *rigTask) calls() plan.Calls { return k.inst.(plan.Calling).Calls() }

// makeCalls makes the calls that are due, and passes their results on. For them a millisecond goes by with each record.
func (k *rigTask) makeCalls() error {
	calls, now := k.calls(), k.r.now.Add(time.Duration(k.r.offset)*time.Millisecond)
	for more := calls != nil; more; {
		calls.Settle(true)
		begun := calls.Start(now, nil)
		for _, c := range begun {
			result, err := c.Run(context.Background())
			calls.Ended(now, c.ID, result, err)
		}
		if more = len(begun) > 0; calls.Finishable(now) {
			if err := calls.Finish(now); err != nil {
				return err
			}
			more = true
		}
	}
	return nil
}

// keepCalls does for unfinished records what a commit would.
func (k *rigTask) keepCalls() {
	if calls := k.calls(); calls != nil {
		if err := calls.Keep(); err != nil {
			k.r.t.Fatal(err)
		}
	}
}

// finishCalls lets time go by until no record is unfinished.
func (r *rig) finishCalls() {
	for _, k := range r.order {
		for calls := k.calls(); calls != nil && calls.Unfinished() > 0; r.now = r.now.Add(time.Second) {
			err := k.makeCalls()
			for _, s := range k.sent {
				r.push(s.topic, s.rec)
			}
			if k.sent = nil; err == nil {
				err = r.run()
			}
			if err != nil {
				r.t.Fatal(err)
			}
		}
	}
}

func (k *rigTask) Origin() plan.Origin            { return plan.Origin{} }
func (k *rigTask) Resume(o plan.Origin)           { k.current = o.Record }
func (k *rigTask) LetGo(*plan.Node) error         { return nil }
func (k *rigTask) CountRetried(*plan.Node, error) { k.r.retries++ }

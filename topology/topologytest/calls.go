package topologytest

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// Call is a started call of a topology.Async, or of an actor.Concurrent handler.
type Call struct {
	Node    string // name of the operator
	Key     string // the bytes of the record's key
	Attempt int    // starts at 1

	// The offset of the input record; Topic is empty if there is none.
	Topic     string
	Partition record.Partition
	Offset    record.Offset

	of *openCall
}

// openCall is a call that takes time.
type openCall struct {
	plan.Call
	r     *running
	life  record.Epoch
	due   time.Time
	timed bool // it ends by its timeout
}

// CallTime makes each call of topology.Async take the time that f returns, on the driver's clock. By default, calls take no time.
// The user's function runs when that time has passed, on the test's goroutine. If the call's timeout is shorter, the call ends at
// the timeout with context.DeadlineExceeded, and the function does not run.
func CallTime(f func(Call) time.Duration) Option { return option(func(o *options) { o.callTime = f }) }

// Calls returns the calls in flight, in the order in which they started.
func (d *Driver) Calls() (calls []Call) {
	d.t.Helper()
	d.settle()
	for _, c := range d.openCalls() {
		calls = append(calls, c.shown())
	}
	return calls
}

// Finish completes one of Calls early: it runs the user's function, and processes the result.
func (d *Driver) Finish(c Call) {
	d.t.Helper()
	if !slices.Contains(d.openCalls(), c.of) {
		d.t.Fatalf("topologytest: the call of %s for %s/%d@%d is over already", c.Node, c.Topic, c.Partition, c.Offset)
	}
	c.of.timed = false
	d.endCall(c.of)
	d.settle()
}

func (c *openCall) shown() Call {
	return Call{
		Node: c.Node.Name, Key: string(c.Key), Attempt: c.Attempt, Topic: c.Topic, Partition: c.r.id.Partition, Offset: c.Offset, of: c,
	}
}

// openCalls drops the calls of ended task attempts, and returns the others.
func (d *Driver) openCalls() []*openCall {
	d.calls = slices.DeleteFunc(d.calls, func(c *openCall) bool { return c.r.over || c.r.life != c.life })
	return d.calls
}

func (d *Driver) beginCalls(r *running, calls []plan.Call) {
	for _, call := range calls {
		c := &openCall{Call: call, r: r, life: r.life}
		var takes time.Duration
		if d.options.callTime != nil {
			takes = d.options.callTime(c.shown())
		}
		if takes <= 0 {
			d.endCall(c)
			continue
		}
		c.due, c.timed = d.now.Add(min(takes, c.Timeout)), takes > c.Timeout
		d.calls = append(d.calls, c)
	}
}

// endCall runs the call as one event and delivers its result as another, so that a crash can come between the two.
func (d *Driver) endCall(c *openCall) {
	d.calls = slices.DeleteFunc(d.calls, func(other *openCall) bool { return other == c })
	d.later(func() {
		if c.r.over || c.r.life != c.life {
			return
		}
		end := task.CallEnd{ID: c.ID, Err: context.DeadlineExceeded}
		if !c.timed {
			end.Result, end.Err = c.Run(d.t.Context())
		}
		d.deliver(c.r, task.Called{Ends: []task.CallEnd{end}})
	})
}

// endNextCall ends the call that is due first, unless that is after end or after the wake of r, which may be nil. It reports
// whether there was one.
func (d *Driver) endNextCall(r *running, end time.Time) bool {
	if len(d.openCalls()) == 0 {
		return false
	}
	c := slices.MinFunc(d.calls, func(a, b *openCall) int { return a.due.Compare(b.due) })
	if c.due.After(end) || r != nil && c.due.After(r.wake) {
		return false
	}
	d.now = c.due
	d.endCall(c)
	return true
}

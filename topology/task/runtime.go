package task

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/plan"
)

// runtimeOf is the core as its operators see it.
type runtimeOf struct{ c *Core }

// Context implements plan.Runtime.
func (r runtimeOf) Context() context.Context { return r.c.cfg.Context }

// Task implements plan.Runtime.
func (r runtimeOf) Task() string { return r.c.cfg.ID.String() }

// Partition implements plan.Runtime.
func (r runtimeOf) Partition() record.Partition { return r.c.cfg.ID.Partition }

// Now implements plan.Runtime.
func (r runtimeOf) Now() time.Time { return r.c.wall() }

// OwnNow implements nodeclock.Own.
func (r runtimeOf) OwnNow() time.Time { return r.c.now }

// Send implements plan.Runtime.
func (r runtimeOf) Send(n *plan.Node, topic string, rec *record.Record) error {
	c := r.c
	from := &c.from
	from.node, from.input, from.offset, from.trace = n, c.current, 0, c.tracer.present
	if c.current != nil {
		from.offset = c.raw.Offset
	}
	if err := c.stores.limit.spend(len(rec.Key) + len(rec.Value)); err != nil {
		return err
	}
	if err := c.out.add(topic, rec, from); err != nil {
		return c.refuseOutput(topic, *from, rec, err)
	}
	return nil
}

// refuseOutput takes a record that a topic does not accept.
func (c *Core) refuseOutput(topic string, from origin, rec *record.Record, err error) error {
	if c.isEmit(from) && c.cfg.Context.Err() == nil {
		c.reject(from.offset, topic, rec, err)
		return nil
	}
	return c.refuse(plan.StageProduce, from, rec, err)
}

// Refuse implements plan.Runtime.
func (r runtimeOf) Refuse(s plan.Stage, n *plan.Node, err error) error {
	from := origin{node: n, trace: r.c.tracer.present}
	if c := r.c; c.current != nil {
		from.input, from.offset = c.current, c.raw.Offset
	}
	return r.c.refuse(s, from, r.c.raw, err)
}

// Rows implements plan.Runtime.
func (r runtimeOf) Rows(s *plan.Store) (plan.Rows, error) {
	all := r.c.stores.all
	if int(s.Number) >= len(all) || all[s.Number].plan != s {
		return nil, fmt.Errorf("task %s has no store %s", r.Task(), s.Name)
	}
	return all[s.Number], nil
}

// CountLate implements plan.Runtime.
func (r runtimeOf) CountLate(n *plan.Node) {
	r.c.cfg.Observer.Late(r.c.cfg.ID, n)
	r.c.drop(n, string(FateLate), nil)
	r.c.tracer.present.note(n, FateLate, "")
}

// CountSkipped implements plan.Runtime.
func (r runtimeOf) CountSkipped(n *plan.Node, why string) {
	r.c.cfg.Observer.Skipped(r.c.cfg.ID, n, why)
	r.c.drop(n, why, nil)
	r.c.tracer.present.note(n, FateSkipped, why)
}

// registryPause is how long a record waits whose serde could not reach its registry.
const registryPause = time.Second

// refuse applies the policy of the node where a record failed. raw is nil where there is no record to keep.
func (c *Core) refuse(s plan.Stage, from origin, raw *record.Record, err error) error {
	if from.dead && raw != nil {
		if again := acceptable(raw, err, c.wall()); again != nil {
			return c.sendLetter(again, from)
		}
	}
	e := &plan.RecordError{Stage: s, Node: from.node, Task: c.cfg.ID.String(), Err: err, Record: raw}
	if from.input != nil {
		e.Topic, e.Partition, e.Offset = from.input.source.Topic, c.cfg.ID.Partition, from.offset
	}
	decision := plan.Fail
	switch {
	case from.dead || c.cfg.Context.Err() != nil:
		// What fails because the task was told to stop at once is not the record's fault: its next life does it again.
	case errors.Is(err, serde.ErrUnavailable):
		decision = plan.RetryAfter(registryPause)
	case from.node.OnError != nil && !errors.Is(err, serde.ErrUnusable):
		decision = from.node.OnError(c.cfg.Context, e)
	}
	if raw == nil && (decision == plan.DeadLetter || decision.Kind() == plan.Retry) {
		decision = plan.Fail
	}
	c.reportRefused(e, decision)
	from.trace.refused(from.node, s, decision)
	switch decision.Kind() {
	case plan.Skip:
		return nil
	case plan.Retry:
		return &plan.RetryError{After: decision.Wait(), Err: e}
	case plan.DeadLetter:
		return c.writeDeadLetter(e, from)
	}
	return e
}

// sendLetter writes a dead letter.
func (c *Core) sendLetter(dead *record.Record, from origin) error {
	if err := c.stores.limit.spend(len(dead.Key) + len(dead.Value)); err != nil {
		return err
	}
	from.dead = true
	if err := c.out.add(c.cfg.Graph.DeadLetter, dead, &from); err != nil {
		return c.refuse(plan.StageProduce, from, dead, err)
	}
	return nil
}

package security

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// In ACLs a queue is the group of its name. But NATS clients read a stream, and watch a bucket, through transient queues with
// random names, which no ACL can name. So a transient queue is open to any caller that knows its name and may read the topic. A
// request does not say which kind its queue is, so for a caller without the group's ACL the guard looks it up first.

// natsGateway is the only gateway whose clients create transient queues.
const natsGateway = "nats"

// mayTransient reports whether the caller may use the transient queues of a topic without an ACL for their names. It may not on a
// work queue, where a record that one consumer takes is gone for all others.
func (a authorization) mayTransient(at broker.At) bool {
	if a.out != nil || a.who.Principal.Door != natsGateway || !a.may(access.Read, a.topicAt(at)) {
		return false
	}
	t := a.topic(at.Topic, at.TopicID)
	return t == nil || t.Config.Stream == nil || t.Config.Stream.Retention != config.RetainWork
}

var errNoQueue error = fault.New(fault.UnknownQueue, "there is no such queue").WithHint("make it first, or list the queues")

// lookUp requests the settings of a queue. Error: fault.UnknownQueue.
func (a authorization) lookUp(at broker.At, name string, done func(queue.Config, error)) {
	if name == "" { // an empty name would request all queues
		done(queue.Config{}, errNoQueue)
		return
	}
	a.g.port.DescribeQueues(at, stream.DescribeQueues{Name: name}, func(found stream.Queues, err error) {
		if err != nil || len(found.Queues) != 1 {
			done(queue.Config{}, cmp.Or(err, errNoQueue))
			return
		}
		done(found.Queues[0].Config, nil)
	})
}

// needQueue authorizes op on a queue, and calls then exactly once. For a caller with the ACLs it does so synchronously, which
// keeps its calls in order. Other callers' calls stay in order because the stream responds in order.
func (a authorization) needQueue(op access.Operation, at broker.At, name string, then func(error)) {
	onTopic := access.Read
	if op == access.Describe {
		onTopic = op
	}
	switch err := a.needAt(onTopic, at); {
	case err != nil || a.may(op, groupNamed(name)):
		then(err)
	case !a.mayTransient(at):
		then(a.refuse(op, groupNamed(name)))
	default:
		a.lookUp(at, name, func(c queue.Config, err error) { then(a.needTransient(op, at, name, c, err)) })
	}
}

// needTransient judges what lookUp has found. A durable queue is reported as missing, which clients expect: they look for a queue
// before they create it, and recreate it when it has ended. Only the audit log records the difference.
func (a authorization) needTransient(op access.Operation, at broker.At, name string, c queue.Config, err error) error {
	if err == nil && c.Transient || err != nil && fault.CodeOf(err) != fault.UnknownQueue {
		return err
	}
	why, hint := a.explain(op, groupNamed(name))
	if err == nil {
		a.denied(op, groupNamed(name), why, hint)
	}
	return fault.New(fault.UnknownQueue, "%s has no transient queue %.300q, and %s", a.topicAt(at), name, why).WithHint("%s", hint)
}

func (a authorization) queueChanged(operation string, at broker.At, name, more string, err error) {
	a.changed(change{operation, "queue", name, fmt.Sprintf("%s/%d%s", a.topicAt(at).Name, at.Partition, more)}, err)
}

// PutQueue needs Read on the topic and on the group of the queue's name. A dead-letter topic needs Write, and Create if the node
// would have to create it.
func (g *Guard) PutQueue(at broker.At, p stream.PutQueue, done func(stream.Put, error)) {
	a := g.authorization(at.Who)
	put := func(err error) {
		if err != nil {
			done(stream.Put{}, err)
			return
		}
		a.needDeadLetters(at, p, func(err error) {
			if err != nil {
				done(stream.Put{}, err)
				return
			}
			a.putQueue(at, p, done)
		})
	}
	switch err := a.needAt(access.Read, at); {
	case err != nil || a.may(access.Read, groupNamed(p.Name)):
		put(err)
	case !p.Config.Transient || !a.mayTransient(at):
		put(a.refuse(access.Read, groupNamed(p.Name)))
	case p.Mode == stream.Update:
		a.needQueue(access.Read, at, p.Name, put)
	default:
		p.Mode = stream.Create // the other modes would change or describe a durable queue of the name
		put(nil)
	}
}

func (a authorization) putQueue(at broker.At, p stream.PutQueue, done func(stream.Put, error)) {
	a.g.port.PutQueue(at, p, func(put stream.Put, err error) {
		if fault.CodeOf(err) == fault.QueueAlreadyExists && !a.may(access.Read, groupNamed(p.Name)) {
			err = a.refuse(access.Read, groupNamed(p.Name))
		}
		if !p.Config.Transient {
			outcome, more := err, ""
			if err == nil && put.Objection != stream.NoObjection {
				outcome = errors.New(put.Why)
			}
			if p.Config.DeadLetters != "" {
				more = ", dead letters to " + p.Config.DeadLetters
			}
			a.queueChanged("put queue", at, p.Name, more, outcome)
		}
		if put.Objection == stream.WorkOverlaps && !a.super() {
			put.Why = "another queue of the work queue gets some of the same subjects"
		}
		done(put, err)
	})
}

// needDeadLetters authorizes the dead-letter topic that the node will write to for a queue, and calls then exactly once.
func (a authorization) needDeadLetters(at broker.At, p stream.PutQueue, then func(error)) {
	to := p.Config.DeadLetters
	need := func() error {
		if err := a.need(access.Write, topicNamed(to)); err != nil || a.table.Topics[to] != nil {
			return err
		}
		return a.needCreate(to)
	}
	switch {
	case to == "":
		then(nil)
	case !p.Spread || at.Partition == 0 || protected(access.Write, topicNamed(to)):
		then(need())
	default: // any worker may extend a queue to a new partition, with the settings that it has in the first
		at.Partition = 0
		a.lookUp(at, p.Name, func(first queue.Config, err error) {
			if err == nil && first.DeadLetters != to {
				err = need()
			}
			then(err)
		})
	}
}

// DeleteQueue needs Read on the topic and Delete on the group of the queue's name.
func (g *Guard) DeleteQueue(at broker.At, d stream.DeleteQueue, done func(stream.Done, error)) {
	a := g.authorization(at.Who)
	err, byRule := a.needAt(access.Read, at), a.may(access.Delete, groupNamed(d.Name))
	if err == nil && !byRule && !a.mayTransient(at) {
		err = a.refuse(access.Delete, groupNamed(d.Name))
	}
	if err != nil {
		done(stream.Done{}, err)
		return
	}
	a.lookUp(at, d.Name, func(c queue.Config, err error) { // also with the ACLs: the end of each watch is not worth an audit event
		if !byRule {
			err = a.needTransient(access.Delete, at, d.Name, c, err)
		}
		if err != nil {
			done(stream.Done{}, err)
			return
		}
		g.port.DeleteQueue(at, d, func(_ stream.Done, err error) {
			if !c.Transient {
				a.queueChanged("delete queue", at, d.Name, "", err)
			}
			done(stream.Done{}, err)
		})
	})
}

// controlQueue pauses or resets. Like a commit, that needs Read on the topic and on the group.
func (a authorization) controlQueue(
	operation, more string, at broker.At, name string, ask func(func(queue.Description, error)), done func(queue.Description, error),
) {
	a.needQueue(access.Read, at, name, func(err error) {
		if err != nil {
			done(queue.Description{}, err)
			return
		}
		ask(func(d queue.Description, err error) {
			if !d.Config.Transient {
				a.queueChanged(operation, at, name, more, err)
			}
			done(d, err)
		})
	})
}

// PauseQueue needs Read on the topic and on the group of the queue's name.
func (g *Guard) PauseQueue(at broker.At, p stream.PauseQueue, done func(queue.Description, error)) {
	operation, more := "resume queue", ""
	if !p.Until.IsZero() {
		operation, more = "pause queue", ", until "+p.Until.UTC().Format(time.RFC3339)
	}
	ask := func(done func(queue.Description, error)) { g.port.PauseQueue(at, p, done) }
	g.authorization(at.Who).controlQueue(operation, more, at, p.Name, ask, done)
}

// ResetQueue needs Read on the topic and on the group of the queue's name.
func (g *Guard) ResetQueue(at broker.At, r stream.ResetQueue, done func(queue.Description, error)) {
	operation, more := "reset queue", ""
	if r.UnpinGroup != "" {
		operation = "unpin queue"
	} else if r.To != nil {
		more = fmt.Sprintf(", to offset %d", *r.To)
	}
	ask := func(done func(queue.Description, error)) { g.port.ResetQueue(at, r, done) }
	g.authorization(at.Who).controlQueue(operation, more, at, r.Name, ask, done)
}

// Take needs Read on the topic and on the group of the queue's name.
func (g *Guard) Take(at broker.At, t stream.Take, done func(broker.Taken, error)) (cancel func()) {
	var gone atomic.Bool
	var abandon atomic.Pointer[func()] // nil until the port is called, which may be after a lookup
	cancel = func() {
		gone.Store(true)
		if f := abandon.Load(); f != nil {
			(*f)()
		}
	}
	g.authorization(at.Who).needQueue(access.Read, at, t.Name, func(err error) {
		if err != nil {
			done(broker.Taken{}, err)
			return
		}
		if abandon.Store(new(sync.OnceFunc(g.port.Take(at, t, done)))); gone.Load() {
			cancel()
		}
	})
	return cancel
}

// Settle needs Read on the topic and on the group of the queue's name.
func (g *Guard) Settle(at broker.At, s stream.Settle, done func(stream.Done, error)) {
	g.authorization(at.Who).needQueue(access.Read, at, s.Name, func(err error) {
		if err != nil {
			done(stream.Done{}, err)
			return
		}
		g.port.Settle(at, s, done)
	})
}

// DescribeQueues needs Describe on the topic and on the group of the queue's name. A page has the queues whose names the caller
// may describe, and counts only those: it must not reveal the name of another client's transient queue.
func (g *Guard) DescribeQueues(at broker.At, q stream.DescribeQueues, done func(stream.Queues, error)) {
	a := g.authorization(at.Who)
	ask := func(err error) {
		switch {
		case err != nil:
			done(stream.Queues{}, err)
		case q.Name != "" || a.super():
			g.port.DescribeQueues(at, q, done)
		default:
			if q.Limit <= 0 || q.Limit > queuesInPage {
				q.Limit = queuesInPage
			}
			a.pageOfQueues(at, q, 0, stream.Queues{}, done)
		}
	}
	if q.Name == "" {
		ask(a.needAt(access.Describe, at))
		return
	}
	a.needQueue(access.Describe, at, q.Name, ask)
}

// queuesInPage is the most that a stream describes at a time.
const queuesInPage = 1024

// pageOfQueues scans the queues after the first passed, and adds to page the visible ones that q requests.
func (a authorization) pageOfQueues(
	at broker.At, q stream.DescribeQueues, passed int, page stream.Queues, done func(stream.Queues, error),
) {
	next := stream.DescribeQueues{Skip: passed, Limit: queuesInPage, Oldest: q.Oldest}
	a.g.port.DescribeQueues(at, next, func(all stream.Queues, err error) {
		if err != nil {
			done(stream.Queues{}, err)
			return
		}
		for _, d := range all.Queues {
			if !a.may(access.Describe, groupNamed(d.Name)) {
				continue
			}
			page.Total++
			if page.Total > q.Skip && len(page.Queues) < q.Limit {
				page.Queues = append(page.Queues, d)
			}
		}
		passed += len(all.Queues)
		if len(all.Queues) == 0 || passed >= all.Total {
			done(page, nil)
			return
		}
		a.pageOfQueues(at, q, passed, page, done)
	})
}

// ListQueues lists the queues whose topic and name the caller may describe.
func (g *Guard) ListQueues(who broker.Who, deadline time.Time, done func([]stream.Listed, error)) {
	a := g.authorization(who)
	if err := a.authenticated(access.Group); err != nil {
		done(nil, err)
		return
	}
	g.port.ListQueues(who, deadline, func(all []stream.Listed, err error) {
		done(only(all, func(l stream.Listed) bool { return a.sees(l.Topic) && a.may(access.Describe, groupNamed(l.Name)) }), err)
	})
}

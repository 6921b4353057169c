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

// A queue is the group of its name. But NATS clients read a stream, and watch a bucket, through transient queues with random names,
// which no rule can know. So one of these is open to whoever knows its name and may read the topic. A request does not say which
// kind its queue is: for who has no rule, the guard looks it up first.

// natsDoor is the only door whose clients make transient queues.
const natsDoor = "nats"

// mayTransient reports whether who may use the transient queues of a topic without a rule for their names. What is taken from a work
// queue is gone for everybody else.
func (a asker) mayTransient(at broker.At) bool {
	if a.out != nil || a.who.Principal.Door != natsDoor || !a.may(access.Read, a.topicAt(at)) {
		return false
	}
	t := a.topic(at.Topic, at.TopicID)
	return t == nil || t.Config.Stream == nil || t.Config.Stream.Retention != config.RetainWork
}

var errNoQueue error = fault.New(fault.UnknownQueue, "there is no such queue").WithHint("make it first, or list the queues")

// lookUp asks for the settings of a queue. Error: fault.UnknownQueue.
func (a asker) lookUp(at broker.At, name string, done func(queue.Config, error)) {
	if name == "" { // that would ask for all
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

// needQueue decides about op on a queue, and runs then exactly once. It does so at once for who has the rules, so that their calls
// keep their order; the others keep it because the stream answers in order.
func (a asker) needQueue(op access.Operation, at broker.At, name string, then func(error)) {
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

// needTransient judges what lookUp has found. A durable queue is told as one that is missing, which is an everyday answer: clients
// look for a queue before they make it, and make it anew when it has ended. Only the audit hears the difference.
func (a asker) needTransient(op access.Operation, at broker.At, name string, c queue.Config, err error) error {
	if err == nil && c.Transient || err != nil && fault.CodeOf(err) != fault.UnknownQueue {
		return err
	}
	why, hint := a.explain(op, groupNamed(name))
	if err == nil {
		a.denied(op, groupNamed(name), why, hint)
	}
	return fault.New(fault.UnknownQueue, "%s has no transient queue %.300q, and %s", a.topicAt(at), name, why).WithHint("%s", hint)
}

func (a asker) queueChanged(operation string, at broker.At, name, more string, err error) {
	a.changed(change{operation, "queue", name, fmt.Sprintf("%s/%d%s", a.topicAt(at).Name, at.Partition, more)}, err)
}

// PutQueue takes Read on the topic and on the group of the queue's name. A topic for dead letters takes Write, and Create where the
// member would have to make it.
func (g *Guard) PutQueue(at broker.At, p stream.PutQueue, done func(stream.Put, error)) {
	a := g.asker(at.Who)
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

func (a asker) putQueue(at broker.At, p stream.PutQueue, done func(stream.Put, error)) {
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

// needDeadLetters decides about the topic to which the member will write for a queue, and runs then exactly once.
func (a asker) needDeadLetters(at broker.At, p stream.PutQueue, then func(error)) {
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
	default: // any worker brings a queue to a new partition, as somebody else has made it in the first
		at.Partition = 0
		a.lookUp(at, p.Name, func(first queue.Config, err error) {
			if err == nil && first.DeadLetters != to {
				err = need()
			}
			then(err)
		})
	}
}

// DeleteQueue takes Read on the topic and Delete on the group of the queue's name.
func (g *Guard) DeleteQueue(at broker.At, d stream.DeleteQueue, done func(stream.Done, error)) {
	a := g.asker(at.Who)
	err, byRule := a.needAt(access.Read, at), a.may(access.Delete, groupNamed(d.Name))
	if err == nil && !byRule && !a.mayTransient(at) {
		err = a.refuse(access.Delete, groupNamed(d.Name))
	}
	if err != nil {
		done(stream.Done{}, err)
		return
	}
	a.lookUp(at, d.Name, func(c queue.Config, err error) { // also by rule: the end of each watch is nothing for the audit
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

// steerQueue pauses or resets. Like a commit, that takes Read on the topic and on the group.
func (a asker) steerQueue(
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

// PauseQueue takes Read on the topic and on the group of the queue's name.
func (g *Guard) PauseQueue(at broker.At, p stream.PauseQueue, done func(queue.Description, error)) {
	operation, more := "resume queue", ""
	if !p.Until.IsZero() {
		operation, more = "pause queue", ", until "+p.Until.UTC().Format(time.RFC3339)
	}
	ask := func(done func(queue.Description, error)) { g.port.PauseQueue(at, p, done) }
	g.asker(at.Who).steerQueue(operation, more, at, p.Name, ask, done)
}

// ResetQueue takes Read on the topic and on the group of the queue's name.
func (g *Guard) ResetQueue(at broker.At, r stream.ResetQueue, done func(queue.Description, error)) {
	more := ""
	if r.To != nil {
		more = fmt.Sprintf(", to offset %d", *r.To)
	}
	ask := func(done func(queue.Description, error)) { g.port.ResetQueue(at, r, done) }
	g.asker(at.Who).steerQueue("reset queue", more, at, r.Name, ask, done)
}

// Take takes Read on the topic and on the group of the queue's name.
func (g *Guard) Take(at broker.At, t stream.Take, done func(broker.Taken, error)) (cancel func()) {
	var gone atomic.Bool
	var abandon atomic.Pointer[func()] // nil until the port is asked, which may be after a look-up
	cancel = func() {
		gone.Store(true)
		if f := abandon.Load(); f != nil {
			(*f)()
		}
	}
	g.asker(at.Who).needQueue(access.Read, at, t.Name, func(err error) {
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

// Settle takes Read on the topic and on the group of the queue's name.
func (g *Guard) Settle(at broker.At, s stream.Settle, done func(stream.Done, error)) {
	g.asker(at.Who).needQueue(access.Read, at, s.Name, func(err error) {
		if err != nil {
			done(stream.Done{}, err)
			return
		}
		g.port.Settle(at, s, done)
	})
}

// DescribeQueues takes Describe on the topic and on the group of the queue's name. A page has the queues on whose names who has
// Describe, and counts only those: it must not give the name of somebody's transient queue away.
func (g *Guard) DescribeQueues(at broker.At, q stream.DescribeQueues, done func(stream.Queues, error)) {
	a := g.asker(at.Who)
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

// pageOfQueues goes on through all queues behind the first so many, and adds to page what q asks for of those that are visible.
func (a asker) pageOfQueues(at broker.At, q stream.DescribeQueues, passed int, page stream.Queues, done func(stream.Queues, error)) {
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

// ListQueues lists those on whose topic and name who has Describe.
func (g *Guard) ListQueues(who broker.Who, deadline time.Time, done func([]stream.Listed, error)) {
	a := g.asker(who)
	if err := a.loggedIn(access.Group); err != nil {
		done(nil, err)
		return
	}
	g.port.ListQueues(who, deadline, func(all []stream.Listed, err error) {
		done(only(all, func(l stream.Listed) bool { return a.sees(l.Topic) && a.may(access.Describe, groupNamed(l.Name)) }), err)
	})
}

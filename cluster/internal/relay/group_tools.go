package relay

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
)

// commit is the forwarded form of Broker.Commit.
type commit struct{ Commit broker.Commit }

func (q commit) serve(p broker.Inner, respond func(any)) func() {
	p.Commit(q.Commit, respondError(respond))
	return nil
}

// Commit implements broker.Port.
func (r *Relay) Commit(c broker.Commit, done func(error)) {
	r.commitInOrder(c.Group, c.Offsets, c.Deadline, done, func(leave func()) {
		r.sendCommit(c, func(err error) {
			leave()
			done(err)
		})
	})
}

func (r *Relay) sendCommit(c broker.Commit, done func(error)) {
	r.withOffsetsTopic(c.Who, c.Group, c.Deadline, func() {
		e := splitRequest[broker.Commit, itemError]{
			r: r, deadline: c.Deadline, items: []broker.Commit{c}, idempotent: true, moving: itemError.coordinatorMoving,
			target: func(c broker.Commit) target { return r.groupPartition(c.Group) },
			ask:    func(c []broker.Commit) brokerRequest { return commit{c[0]} },
			errOf:  func(a *itemError) *error { return &a.Err },
			done:   func(a []itemError) { done(a[0].Err) },
		}
		e.run()
	})
}

// committed is the forwarded form of Broker.Committed.
type committed struct{ Query broker.CommittedQuery }

func (q committed) serve(p broker.Inner, respond func(any)) func() {
	p.Committed(q.Query, func(c broker.Committed) { respond(responses[broker.Committed]{[]broker.Committed{c}}) })
	return nil
}

// Committed implements broker.Port.
func (r *Relay) Committed(q broker.CommittedQuery, done func(broker.Committed)) {
	e := splitRequest[broker.CommittedQuery, broker.Committed]{
		r: r, deadline: r.by(q.Deadline), items: []broker.CommittedQuery{q}, idempotent: true,
		moving: func(a broker.Committed) bool { return coordinatorMoving(a.Err) },
		target: func(q broker.CommittedQuery) target { return r.groupPartition(q.Group) },
		ask:    func(q []broker.CommittedQuery) brokerRequest { return committed{q[0]} },
		errOf:  func(a *broker.Committed) *error { return &a.Err },
		done: func(a []broker.Committed) {
			a[0].Err = broker.Coordination(a[0].Err)
			done(a[0])
		},
	}
	e.run()
}

// describeGroups is the forwarded form of Broker.DescribeGroups.
type describeGroups struct {
	Who      broker.Who
	Names    []string
	Deadline time.Time
}

func (q describeGroups) serve(p broker.Inner, respond func(any)) func() {
	p.DescribeGroups(q.Who, q.Names, q.Deadline, func(d []broker.DescribedGroup) { respond(responses[broker.DescribedGroup]{d}) })
	return nil
}

// DescribeGroups implements broker.Port.
func (r *Relay) DescribeGroups(who broker.Who, names []string, deadline time.Time, done func([]broker.DescribedGroup)) {
	deadline = r.by(deadline)
	e := splitRequest[string, broker.DescribedGroup]{
		r: r, deadline: deadline, items: names, target: r.groupPartition, idempotent: true,
		moving: func(d broker.DescribedGroup) bool { return coordinatorMoving(d.Err) },
		ask:    func(names []string) brokerRequest { return describeGroups{who, names, deadline} },
		errOf:  func(d *broker.DescribedGroup) *error { return &d.Err },
		done: func(d []broker.DescribedGroup) {
			for i := range d {
				d[i].Name, d[i].Err = names[i], broker.Coordination(d[i].Err)
			}
			done(d)
		},
	}
	e.run()
}

// InspectGroup implements broker.Port.
func (r *Relay) InspectGroup(ctx context.Context, who broker.Who, name string) (broker.GroupReport, error) {
	return broker.Inspect(ctx, r, r.o.Now(), who, name)
}

// deleteGroups is the forwarded form of Broker.DeleteGroups.
type deleteGroups struct {
	Who      broker.Who
	Names    []string
	Deadline time.Time
}

func (q deleteGroups) serve(p broker.Inner, respond func(any)) func() {
	p.DeleteGroups(q.Who, q.Names, q.Deadline, func(errs []error) { respond(responses[itemError]{itemErrors(errs)}) })
	return nil
}

// DeleteGroups implements broker.Port.
func (r *Relay) DeleteGroups(who broker.Who, names []string, deadline time.Time, done func([]error)) {
	deadline = r.by(deadline)
	e := splitRequest[string, itemError]{
		r: r, deadline: deadline, items: names, target: r.groupPartition,
		ask:   func(names []string) brokerRequest { return deleteGroups{who, names, deadline} },
		errOf: func(a *itemError) *error { return &a.Err },
		done: func(a []itemError) {
			errs := errorsOf(a)
			for i := range errs {
				errs[i] = broker.Coordination(errs[i])
			}
			done(errs)
		},
	}
	e.run()
}

// deleteOffsets is the forwarded form of Broker.DeleteGroupOffsets.
type deleteOffsets struct {
	Who        broker.Who
	Group      string
	Partitions []group.TopicPartition
	Deadline   time.Time
}

func (q deleteOffsets) serve(p broker.Inner, respond func(any)) func() {
	p.DeleteGroupOffsets(q.Who, q.Group, q.Partitions, q.Deadline, func(errs []error, err error) { respond(oneOrAll(errs, err)) })
	return nil
}

// DeleteGroupOffsets implements broker.Port.
func (r *Relay) DeleteGroupOffsets(who broker.Who, name string, p []group.TopicPartition, deadline time.Time,
	done func([]error, error)) {
	if _, err := r.Topic(broker.Who{}, offsetsTopic); err != nil { // no group has ever existed, so the offsets topic need not be created
		r.Inner.DeleteGroupOffsets(who, name, p, deadline, done)
		return
	}
	deadline = r.by(deadline)
	askGroupCoordinator(r, who, name, deadline, deleteOffsets{who, name, p, deadline}, func(a responses[itemError], err error) {
		done(errorsOf(a.All), err)
	})
}

// listGroups is the forwarded form of Broker.ListGroups.
type listGroups struct {
	Who      broker.Who
	Deadline time.Time
}

func (q listGroups) serve(p broker.Inner, respond func(any)) func() {
	p.ListGroups(q.Who, q.Deadline, func(l []broker.ListedGroup, err error) {
		if err != nil {
			respond(err)
			return
		}
		respond(responses[broker.ListedGroup]{l})
	})
	return nil
}

// ListGroups implements broker.Port: it merges the groups of all coordinators.
func (r *Relay) ListGroups(who broker.Who, deadline time.Time, done func([]broker.ListedGroup, error)) {
	deadline = r.by(deadline)
	listing[broker.ListedGroup]{
		r: r, topic: offsetsTopic, deadline: deadline, ask: listGroups{who, deadline}, done: done,
		name: func(g broker.ListedGroup) string { return g.Name },
	}.run(0)
}

package relay

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
)

// commit is Commit of a broker.
type commit struct{ Commit broker.Commit }

func (q commit) put(p broker.Inner, answer func(any)) func() {
	p.Commit(q.Commit, answerError(answer))
	return nil
}

// Commit implements broker.Port.
func (r *Relay) Commit(c broker.Commit, done func(error)) {
	r.withKeeper(c.Who, c.Group, c.Deadline, func() {
		e := errand[broker.Commit, refusal]{
			r: r, deadline: c.Deadline, items: []broker.Commit{c}, twice: true,
			place: func(c broker.Commit) place { return r.keeper(c.Group) },
			ask:   func(c []broker.Commit) question { return commit{c[0]} },
			errOf: func(a *refusal) *error { return &a.Err },
			done:  func(a []refusal) { done(a[0].Err) },
		}
		e.run()
	})
}

// committed is Committed of a broker.
type committed struct{ Query broker.CommittedQuery }

func (q committed) put(p broker.Inner, answer func(any)) func() {
	p.Committed(q.Query, func(c broker.Committed) { answer(answers[broker.Committed]{[]broker.Committed{c}}) })
	return nil
}

// Committed implements broker.Port.
func (r *Relay) Committed(q broker.CommittedQuery, done func(broker.Committed)) {
	e := errand[broker.CommittedQuery, broker.Committed]{
		r: r, deadline: r.by(q.Deadline), items: []broker.CommittedQuery{q}, twice: true,
		place: func(q broker.CommittedQuery) place { return r.keeper(q.Group) },
		ask:   func(q []broker.CommittedQuery) question { return committed{q[0]} },
		errOf: func(a *broker.Committed) *error { return &a.Err },
		done: func(a []broker.Committed) {
			a[0].Err = broker.Coordination(a[0].Err)
			done(a[0])
		},
	}
	e.run()
}

// describeGroups is DescribeGroups of a broker.
type describeGroups struct {
	Who      broker.Who
	Names    []string
	Deadline time.Time
}

func (q describeGroups) put(p broker.Inner, answer func(any)) func() {
	p.DescribeGroups(q.Who, q.Names, q.Deadline, func(d []broker.DescribedGroup) { answer(answers[broker.DescribedGroup]{d}) })
	return nil
}

// DescribeGroups implements broker.Port.
func (r *Relay) DescribeGroups(who broker.Who, names []string, deadline time.Time, done func([]broker.DescribedGroup)) {
	deadline = r.by(deadline)
	e := errand[string, broker.DescribedGroup]{
		r: r, deadline: deadline, items: names, place: r.keeper, twice: true,
		ask:   func(names []string) question { return describeGroups{who, names, deadline} },
		errOf: func(d *broker.DescribedGroup) *error { return &d.Err },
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

// deleteGroups is DeleteGroups of a broker.
type deleteGroups struct {
	Who      broker.Who
	Names    []string
	Deadline time.Time
}

func (q deleteGroups) put(p broker.Inner, answer func(any)) func() {
	p.DeleteGroups(q.Who, q.Names, q.Deadline, func(errs []error) { answer(answers[refusal]{refusals(errs)}) })
	return nil
}

// DeleteGroups implements broker.Port.
func (r *Relay) DeleteGroups(who broker.Who, names []string, deadline time.Time, done func([]error)) {
	deadline = r.by(deadline)
	e := errand[string, refusal]{
		r: r, deadline: deadline, items: names, place: r.keeper,
		ask:   func(names []string) question { return deleteGroups{who, names, deadline} },
		errOf: func(a *refusal) *error { return &a.Err },
		done: func(a []refusal) {
			errs := errorsOf(a)
			for i := range errs {
				errs[i] = broker.Coordination(errs[i])
			}
			done(errs)
		},
	}
	e.run()
}

// deleteOffsets is DeleteGroupOffsets of a broker.
type deleteOffsets struct {
	Who        broker.Who
	Group      string
	Partitions []group.TopicPartition
	Deadline   time.Time
}

func (q deleteOffsets) put(p broker.Inner, answer func(any)) func() {
	p.DeleteGroupOffsets(q.Who, q.Group, q.Partitions, q.Deadline, func(errs []error, err error) { answer(oneOrAll(errs, err)) })
	return nil
}

// DeleteGroupOffsets implements broker.Port.
func (r *Relay) DeleteGroupOffsets(who broker.Who, name string, p []group.TopicPartition, deadline time.Time,
	done func([]error, error)) {
	if _, err := r.Topic(broker.Who{}, offsetsTopic); err != nil { // no group was ever there, and none has to be made
		r.Inner.DeleteGroupOffsets(who, name, p, deadline, done)
		return
	}
	deadline = r.by(deadline)
	askKeeper(r, who, name, deadline, deleteOffsets{who, name, p, deadline}, func(a answers[refusal], err error) {
		done(errorsOf(a.All), err)
	})
}

// listGroups is ListGroups of a broker.
type listGroups struct {
	Who      broker.Who
	Deadline time.Time
}

func (q listGroups) put(p broker.Inner, answer func(any)) func() {
	p.ListGroups(q.Who, q.Deadline, func(l []broker.ListedGroup, err error) {
		if err != nil {
			answer(err)
			return
		}
		answer(answers[broker.ListedGroup]{l})
	})
	return nil
}

// ListGroups implements broker.Port: the groups of all who coordinate some.
func (r *Relay) ListGroups(who broker.Who, deadline time.Time, done func([]broker.ListedGroup, error)) {
	deadline = r.by(deadline)
	listing[broker.ListedGroup]{
		r: r, topic: offsetsTopic, deadline: deadline, ask: listGroups{who, deadline}, done: done,
		name: func(g broker.ListedGroup) string { return g.Name },
	}.run(0)
}

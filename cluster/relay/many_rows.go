package relay

import (
	"context"
	"iter"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// queryRows is the first part of QueryRows of a member's applications, which answer in order. The rest is asked for again.
type queryRows struct {
	Who      broker.Who
	Gets     []query.Get
	Deadline time.Time
}

type rowAnswers = answers[query.Answer]

func (q queryRows) until() time.Time { return q.Deadline }

func (q queryRows) run(ctx context.Context, p broker.Inner) any {
	for part := range p.QueryRows(ctx, q.Who, q.Gets) {
		return rowAnswers{part}
	}
	return nil
}

// manyRows is a call of QueryRows, by the table of its beginning.
type manyRows struct {
	r     *Relay
	who   broker.Who
	app   *placement.App
	gets  []query.Get
	tasks []string // of these
}

// QueryRows implements broker.Applications. All members are asked at the same time, and none waits for another.
func (r *Relay) QueryRows(ctx context.Context, who broker.Who, gets []query.Get) iter.Seq[[]query.Answer] {
	return func(yield func([]query.Answer) bool) {
		if len(gets) == 0 {
			return
		}
		t, all := r.Table(), make([]int, len(gets))
		m := &manyRows{r: r, who: who, app: t.App(gets[0].App), gets: gets, tasks: make([]string, len(gets))}
		for i, g := range gets {
			all[i], m.tasks[i] = i, taskOf(t, g.Target, g.Partition, g.Owner)
		}
		m.gather(ctx, shareOut(all, func(i int) record.MemberID { return r.hostOf(m.app, m.tasks[i]) }), yield)
	}
}

// gather has one part of each share on its way at a time. This member's own are read here, while it waits for the others.
func (m *manyRows) gather(ctx context.Context, shares []share, yield func([]query.Answer) bool) {
	var own share
	arrived := make(chan rowsPart, len(shares))
	next := func(s share) {
		if s.member == m.r.o.Self {
			own = s
		} else if len(s.places) > 0 {
			send(m.r, s.member, m.job(ctx, s), m.r.hosting(m.app.Name), func(o outcome[rowAnswers]) { arrived <- m.part(s, o) })
		}
	}
	for _, s := range shares {
		next(s)
	}
	for open := len(m.gets); open > 0; {
		if len(arrived) == 0 && len(own.places) > 0 {
			arrived <- m.part(own, doHere[rowAnswers](ctx, m.r, m.job(ctx, own)))
		}
		select {
		case p := <-arrived:
			open -= len(p.answers)
			if !yield(p.answers) {
				return
			}
			next(p.rest)
		case <-ctx.Done():
			return
		}
	}
}

// rowsPart is what a member has answered of its share, and what it has not yet.
type rowsPart struct {
	answers []query.Answer
	rest    share
}

func (m *manyRows) job(ctx context.Context, s share) job {
	q := queryRows{m.who, make([]query.Get, len(s.places)), m.r.deadlineOf(ctx)}
	for n, i := range s.places {
		q.Gets[n] = m.gets[i]
	}
	return q
}

// part has one answer at least.
func (m *manyRows) part(s share, o outcome[rowAnswers]) rowsPart {
	part := o.a.All
	if len(part) == 0 || len(part) > len(s.places) {
		part = make([]query.Answer, len(s.places))
		for n := range part {
			part[n].Err = orShort(o.err)
		}
	}
	for n, i := range s.places[:len(part)] {
		part[n].Index, part[n].Err = i, orMoving(part[n].Err, m.app, m.tasks[i], s.member)
	}
	return rowsPart{part, share{s.member, s.places[len(part):]}}
}

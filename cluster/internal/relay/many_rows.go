package relay

// A look-up of many keys is split by the nodes that have their tasks. A node responds with the first part of its share, and is then
// asked for the rest, so each node has one request in flight and the responses in memory are bounded. The caller gets the parts as they
// arrive, and each result has the index of its key. With keys 0 and 2 at node 2, and key 1 here:
//
//	0 2 → node 2    1 is read here, and yielded    node 2 responds for 0, which is yielded    2 → node 2    2 is yielded
//
// The local share is read on the caller's goroutine, and only while no response waits: a node that has responded is idle until it is
// asked again. A response without results fails all keys of its share, so that every part makes progress.

import (
	"context"
	"iter"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// queryRows is the forwarded form of Applications.QueryRows. It returns only the first part, in order; the caller requests the
// rest.
type queryRows struct {
	Who      broker.Who
	Gets     []query.Get
	Deadline time.Time
}

type rowAnswers = responses[query.Answer]

func (q queryRows) until() time.Time { return q.Deadline }

func (q queryRows) run(ctx context.Context, p broker.Inner) any {
	for part := range p.QueryRows(ctx, q.Who, q.Gets) {
		return rowAnswers{part}
	}
	return nil
}

// manyRows is one call of QueryRows. It routes by the metadata table as of its start.
type manyRows struct {
	r     *Relay
	who   broker.Who
	app   *placement.App
	gets  []query.Get
	tasks []string // the task of each element of gets
}

// QueryRows implements broker.Applications. It queries all nodes concurrently, and no node waits for another.
func (r *Relay) QueryRows(ctx context.Context, who broker.Who, gets []query.Get) iter.Seq[[]query.Answer] {
	return func(yield func([]query.Answer) bool) {
		if len(gets) == 0 {
			return
		}
		t, all := r.Table(), make([]int, len(gets))
		m := &manyRows{r: r, who: who, app: t.App(gets[0].App), gets: gets, tasks: make([]string, len(gets))}
		for i, g := range gets {
			all[i] = i
			m.tasks[i] = routerOf(t, g.App).OfGet(g)
		}
		m.gather(ctx, shareOut(all, func(i int) record.MemberID { return r.hostOf(m.app, m.tasks[i]) }), yield)
	}
}

// gather keeps one request in flight for each share. It reads the local share while it waits for the other nodes.
func (m *manyRows) gather(ctx context.Context, shares []share, yield func([]query.Answer) bool) {
	var own share
	arrived := make(chan rowsPart, len(shares))
	next := func(s share) {
		if s.member == m.r.o.Self {
			own = s
		} else if len(s.indexes) > 0 {
			send(m.r, s.member, m.job(ctx, s), m.r.hosting(m.app.Name), func(o outcome[rowAnswers]) { arrived <- m.part(s, o) })
		}
	}
	for _, s := range shares {
		next(s)
	}
	for open := len(m.gets); open > 0; {
		if len(arrived) == 0 && len(own.indexes) > 0 {
			arrived <- m.part(own, doHere[rowAnswers](ctx, m.r, m.job(ctx, own)))
		}
		select {
		case p := <-arrived:
			open -= len(p.responses)
			if !yield(p.responses) {
				return
			}
			next(p.rest)
		case <-ctx.Done():
			return
		}
	}
}

// rowsPart is a node's results for its share so far, and the rest of that share.
type rowsPart struct {
	responses []query.Answer
	rest      share
}

func (m *manyRows) job(ctx context.Context, s share) job {
	q := queryRows{m.who, make([]query.Get, len(s.indexes)), m.r.deadlineOf(ctx)}
	for n, i := range s.indexes {
		q.Gets[n] = m.gets[i]
	}
	return q
}

// part returns at least one result.
func (m *manyRows) part(s share, o outcome[rowAnswers]) rowsPart {
	part := o.a.All
	if len(part) == 0 || len(part) > len(s.indexes) {
		part = make([]query.Answer, len(s.indexes))
		for n := range part {
			part[n].Err = orShort(o.err)
		}
	}
	for n, i := range s.indexes[:len(part)] {
		part[n].Index = i
		part[n].Err = orMoving(part[n].Err, m.app, m.tasks[i], s.member)
	}
	return rowsPart{part, share{s.member, s.indexes[len(part):]}}
}

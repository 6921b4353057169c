package statements

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/statements/transient/solo"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Query runs one SELECT or PRINT, optionally preceded by SET statements, and writes its rows to out. It blocks until the query
// finishes, ctx ends, CloseQuery is called, or out returns an error. Errors are as for Execute.
func (e *Engine) Query(ctx context.Context, r Request, out Rows) (_ Ending, err error) {
	defer e.contain(&err)
	ctx, end, err := e.chargedRequest(ctx, r)
	if err != nil {
		return Ending{}, err
	}
	defer end()
	unuse, err := r.Snapshot.use(ctx)
	if err != nil {
		return Ending{}, e.asFault(err)
	}
	defer unuse()
	r = r.resolved()
	b, p, err := e.bindFresh(ctx, r)
	if err = orFull(ctx, err); err != nil {
		return Ending{}, e.asFault(err)
	}
	if p.trial != nil { // the plan of a push query is not shared, and its session compiles it again
		p.trial = nil
	}
	releasePlanning(ctx)
	if err := charge(ctx, p.bytes, "the query's plan"); err != nil {
		return Ending{}, e.asFault(err)
	}
	q, err := b.session(p)
	if err == nil {
		q.Exports, err = r.Exports, b.repeat(p, &q)
	}
	if err = orFull(ctx, err); err != nil {
		return Ending{}, e.asFault(err)
	}
	releasePlanning(ctx) // of the LIMIT
	ending, err := b.readPolicy(p).run(ctx, b.draft, q, out)
	if len(p.Sources) > 0 { // the query may have taken long
		r.Snapshot.noteRead()
	}
	if err = orFull(ctx, err); len(syntax.Errors(err)) > 0 {
		err = marked(r.Text, err)
	}
	return ending, e.asFault(err)
}

// CloseQuery ends a query that Query is running on this node. It needs Alter on the cluster, unless the caller started the query.
// Error: fault.ResourceNotFound, also if the caller may not end the query.
func (e *Engine) CloseQuery(who caller.Who, id string) error {
	a := e.requester(who)
	if err := a.checkCredentials(); err != nil {
		return err
	}
	for _, l := range e.sessions.List() {
		if l.ID == id && a.hasSession(l, access.Alter) && e.sessions.End(id) {
			return nil
		}
	}
	return fault.New(fault.ResourceNotFound, "this node runs no query %.100q", id).
		WithHint("it may have ended; SHOW QUERIES lists those of the node that receives it")
}

// hasSession reports whether the principal owns a session, or has permission for the operation on the cluster.
func (a requester) hasSession(l transient.Listing, op access.Operation) bool {
	return l.Owner == a.owner.Name || a.may(op, theCluster)
}

// bindQuery plans the query of a request, unless its prepared plan is still valid.
func (e *Engine) bindQuery(ctx context.Context, r Request, undeclared declareMode) (b *binder, p *planned, err error) {
	unuse, err := r.Snapshot.use(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer unuse()
	a, s := e.requester(r.Who), e.sampler(ctx)
	all, notes, err := e.parse(ctx, a, &r)
	if err != nil {
		return nil, nil, err
	}
	if len(all) == 0 {
		return nil, nil, fault.New(fault.InvalidRequest, "the text has no statement").WithHint("send a SELECT or a PRINT")
	}
	bind := func(draft *catalog, u declareMode) (err error) {
		b = e.binder(a, s, draft, r)
		b.step.result.Notes = slices.Clone(notes)
		b.pinCatalog()
		if p, err = b.query(all, u); err == nil {
			err = b.checkRelationKinds(p)
		}
		if err != nil {
			return marked(r.Text, b.causing(err))
		}
		return nil
	}
	// The local catalog usually suffices: a query of declared sources needs no controller, and works without one.
	c, _ := e.catalog()
	if err = bind(c, declareNever); errors.Is(err, errUndeclared) {
		e.tryCatchUp(ctx)
		err = e.change(ctx, func(draft *catalog) error { return bind(draft, undeclared) })
	}
	return b, p, b.orRedefined(err)
}

// checkRelationKinds applies restrict_nonsystem_relation_kind, with which pg_dump avoids running the query of a view.
func (b *binder) checkRelationKinds(p *planned) error {
	if !strings.Contains(b.request.Session.Settings["restrict_nonsystem_relation_kind"], "view") {
		return nil
	}
	for _, s := range p.reads {
		if s != nil && s.plainView() {
			return syntax.Codef(notCurrent, p.statement.Span().Pos, "this session may not read %s; RESET restrict_nonsystem_relation_kind",
				s.called())
		}
	}
	return nil
}

// query binds SETs and a query.
func (b *binder) query(all []syntax.Statement, u declareMode) (*planned, error) {
	last := all[len(all)-1]
	for _, st := range all[:len(all)-1] {
		set, ok := st.(*syntax.Set)
		if !ok {
			return nil, syntax.Errorf(st.Span().Pos, "only SET may stand before a query; send each statement by itself")
		}
		if err := b.set(set); err != nil {
			return nil, b.refuse(set.Pos, err)
		}
	}
	b.dialect = dialectOf(b.request.Dialect, b.properties)
	switch st := last.(type) {
	case *syntax.Query:
		if prepared := b.request.Prepared; prepared != nil {
			return prepared.planFor(b, st, u)
		}
		return b.planSelect(st, u)
	case *syntax.Print:
		if u == declareNever {
			return nil, errUndeclared
		}
		exact, err := b.printed(st)
		return &planned{statement: exact, Select: transient.Select{Columns: transient.PrintColumns()}}, err
	}
	return nil, syntax.Errorf(last.Span().Pos, "this statement gives no rows; send it to /ksql, or to Engine.Execute")
}

// session gives a planned query all that one run of it needs.
func (b *binder) session(p *planned) (transient.Query, error) {
	e, reset := b.engine, b.properties[offsetReset]
	q := transient.Query{
		Statement: p.statement, Select: p.Select, Parameters: b.request.Parameters, Who: b.who, Port: b.port, Formats: b.formats,
		Scope: b.sessionScope(p.calls), Earliest: reset == "earliest", Notes: b.step.result.Notes,
		Querier: e.ports.Querier, Keeper: e.storeOf, Indexes: e.indexes, StreamTime: e.streamTime, Cut: e.cut,
		Upstream: solo.Upstream{Writers: e.Writers, Port: e.ports.Port, Who: engineCaller},
	}
	if e.hasTransactions() {
		q.Withheld = e.withheld
	}
	if p.Push != nil {
		q.Options, q.Scope.Now = b.trialOptions(), nil
	}
	q.SnapshotCommand = func(topic string) string { return b.hideConnectors(e.snapshotCommand(topic)) }
	q.Allowed = func() (<-chan struct{}, error) {
		_, changed := e.ports.Definitions("") // the kind is irrelevant: only the channel is used
		return changed, b.checkCredentials()
	}
	err := b.haveValues(p.statement, p.parameters)
	if err == nil {
		err = expr.Interruptible(func() (err error) {
			q.Limit, err = p.rowLimit(q.Scope, q.Parameters)
			return err
		})
	}
	if err != nil {
		return q, marked(b.request.Text, err)
	}
	return q, nil
}

// trialOptions are the options of a SELECT that is only compiled.
func (b *binder) trialOptions() sql.Options {
	return b.settings().options(sql.Options{App: "sql-explained", Revision: sql.NewestRevision, Emit: func(string, row.Row, bool) error {
		return nil
	}})
}

// printed resolves the exact topic name of a PRINT. The name of a stream or table means its topic, unless a topic has that name.
func (b *binder) printed(p *syntax.Print) (*syntax.Print, error) {
	topic, err := b.topicOf(p.Topic)
	if s := b.lookUp(p.Topic); s != nil && !s.plainView() && errors.Is(err, errNotYet) {
		topic, err = s.Topic, nil
		b.warnOfShadows(s)
	} else if err == nil {
		b.warnOfTopic(topic)
	}
	exact := *p
	exact.Topic.Text, exact.Topic.Quoted = topic, true
	return &exact, b.refuse(p.Topic.Pos, err)
}

// storeOf returns the state store that has all rows of a table, or nil.
func (e *Engine) storeOf(table sql.Source) (transient.Store, *plan.Graph) {
	c, _ := e.catalog()
	writers := c.live(func(q *query) bool { return q.Sink.Topic == table.Topic })
	if len(writers) != 1 {
		return nil, nil
	}
	q := writers[0]
	h := e.hosting(q)
	same := slices.EqualFunc(table.Columns, q.Sink.Columns, func(a, b sql.Column) bool { return a.Name == b.Name && a.Type.Equal(b.Type) })
	if !q.makes(table.Name) || q.Beside || q.Paused != "" || !same || h == nil || !h.runs() {
		return nil, nil
	}
	if q.Materialized {
		if state, _ := stateOf(q, h, e.recent(h)); state == Failing || state == Paused {
			return nil, nil
		}
	}
	return h.plan.store, h.plan.Topology.Graph()
}

// streamTime returns the highest stream time among a query's tasks, or false if a task has not reported its own.
func (e *Engine) streamTime(name string) (highest time.Time, ok bool) {
	r, err := e.ports.Report(engineCaller, name)
	for _, t := range r.Tasks {
		if t.State != app.TaskRunning {
			return highest, false
		}
		if t.Clock != nil && t.Clock.StreamTimeMs > highest.UnixMilli() {
			highest = time.UnixMilli(t.Clock.StreamTimeMs)
		}
	}
	return highest, err == nil && !highest.IsZero()
}

package statements

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/statements/transient/solo"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Query runs one SELECT or PRINT, optionally preceded by SET statements, and writes its rows to out. It blocks until the query
// finishes, ctx ends, CloseQuery is called, or out returns an error. Errors are as for Execute.
func (e *Engine) Query(ctx context.Context, r Request, out Rows) (Ending, error) {
	ctx, cancel := e.request(ctx)
	defer cancel()
	r = r.resolved()
	q, err := e.bindQuery(ctx, r)
	if err != nil {
		return Ending{}, e.asFault(err)
	}
	ending, err := e.sessions.Run(ctx, q, out)
	if len(syntax.Errors(err)) > 0 {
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

func (e *Engine) bindQuery(ctx context.Context, r Request) (transient.Query, error) {
	a, s := e.requester(r.Who), e.sampler(ctx)
	all, properties, err := e.parse(a, r)
	if err != nil {
		return transient.Query{}, err
	}
	if len(all) == 0 {
		return transient.Query{}, fault.New(fault.InvalidRequest, "the text has no statement").WithHint("send a SELECT or a PRINT")
	}
	var q transient.Query
	bind := func(draft *catalog) (err error) {
		b := e.binder(a, s, draft, properties)
		if q, err = b.session(all); err != nil {
			return marked(r.Text, b.causing(err))
		}
		return nil
	}
	// The local catalog usually suffices: a query of declared sources needs no controller, and works without one.
	if c, _ := e.catalog(); declared(c, all[len(all)-1]) {
		err = bind(c.draft())
		return q, err
	}
	e.tryCatchUp(ctx)
	err = e.change(ctx, bind)
	return q, err
}

// declared reports whether a catalog has all that a statement names.
func declared(c *catalog, st syntax.Statement) bool {
	s, ok := st.(*syntax.Select)
	if !ok {
		return false
	}
	for _, j := range s.Joins {
		if c.source(j.Right.Name) == nil {
			return false
		}
	}
	return c.source(s.From.Name) != nil
}

// session binds SETs and a query.
func (b *binder) session(all []syntax.Statement) (transient.Query, error) {
	last := all[len(all)-1]
	for _, st := range all[:len(all)-1] {
		set, ok := st.(*syntax.Set)
		if !ok {
			return transient.Query{}, syntax.Errorf(st.Span().Pos, "only SET may stand before a query; send each statement by itself")
		}
		if err := b.set(set); err != nil {
			return transient.Query{}, b.refuse(set.Pos, err)
		}
	}
	e := b.engine
	q := transient.Query{Statement: last, Who: b.who, Port: b.port, Querier: e.ports.Querier, Keeper: e.producerOf}
	q.Options, q.StreamTime = b.trialOptions(), e.streamTime
	q.Upstream = solo.Upstream{Writers: e.Writers, Port: e.ports.Port, Who: engineCaller}
	if reset, ok := b.properties[offsetReset]; ok {
		earliest := reset == "earliest"
		q.Earliest = &earliest
	}
	q.Allowed = func() (<-chan struct{}, error) {
		_, changed := e.ports.Definitions("") // the kind is irrelevant: only the channel is used
		return changed, b.checkCredentials()
	}
	var err error
	switch st := last.(type) {
	case *syntax.Select:
		q.Env, err = b.sessionEnv(st)
	case *syntax.Print:
		q.Env.Formats = b.formats
		q.Statement, err = b.printed(st)
	default:
		err = syntax.Errorf(last.Span().Pos, "this statement gives no rows; send it to /ksql, or to Engine.Execute")
	}
	q.Notes = b.step.result.Notes
	return q, err
}

// sessionEnv resolves the sources of a query before its session starts, so that compiling does not block there.
func (b *binder) sessionEnv(s *syntax.Select) (sql.Env, error) {
	r := &resolver{binder: b, use: asking}
	env := r.env()
	_, err := r.resolve(s.From.Name)
	for _, j := range s.Joins {
		_, refused := r.resolve(j.Right.Name)
		err = errors.Join(err, refused)
	}
	if err == nil && len(b.step.result.Notes) > 0 { // a rejected query declares nothing
		_, err = sql.Compile(s, env, b.trialOptions())
	}
	env.Source = recipe{Inputs: r.inputs}.source
	return env, err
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
	if s := b.visible(p.Topic); s != nil && errors.Is(err, errNotYet) {
		topic, err = s.Topic, nil
	}
	exact := *p
	exact.Topic.Text, exact.Topic.Quoted = topic, true
	return &exact, b.refuse(p.Topic.Pos, err)
}

// producerOf returns the plan of the query whose state stores have all rows of a table, or nil.
func (e *Engine) producerOf(table sql.Source) *sql.Plan {
	c, _ := e.catalog()
	q := c.producerOf(table.Name)
	if q == nil || q.Sink.Topic != table.Topic || q.Paused != "" {
		return nil
	}
	h := e.hosting(q)
	if h == nil || !h.runs() || len(c.live(func(o *query) bool { return o.Sink.Topic == table.Topic })) > 1 {
		return nil
	}
	return h.plan
}

// streamTime returns the highest stream time among a query's tasks, or false if a task has not reported its own.
func (e *Engine) streamTime(name string) (highest time.Time, ok bool) {
	r, err := e.ports.Port.App(engineCaller, name)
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

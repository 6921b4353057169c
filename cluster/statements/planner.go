package statements

import (
	"cmp"
	"errors"
	"maps"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// begin plans the statement of a new persistent query. It takes the planner of 0.2.0 to continue a query of that planner with its
// state, while a node has no other, and for a statement that only that planner accepts.
func (b *binder) begin(st syntax.Statement, sink, into syntax.Name, u use) (*candidate, error) {
	attempt := func(plan func(*resolver, syntax.Statement, *candidate) error) (*candidate, error) {
		r, number := &resolver{binder: b, use: u, into: into}, b.draft.given+1
		n := &candidate{query: query{ID: queryID(st, number), owner: b.owner}, env: r.env()}
		n.recipe = recipe{Statement: st.Span().Text, App: appName(sink.Text, number), Latest: b.properties[offsetReset] == "latest"}
		b.cause = nil
		return n, plan(r, st, n)
	}
	if unknown := b.knowPlans(); unknown != nil {
		n, err := attempt((*resolver).planLegacy)
		if err != nil {
			if _, invalid := attempt((*resolver).planRelational); invalid != nil {
				return nil, invalid
			}
		}
		if err != nil || len(b.predecessors(sink, into, relationalPlanner)) > 0 {
			return nil, unknown
		}
		b.remark("a node has an earlier build, so the query is planned as in 0.2.0, and stays so")
		return n, nil
	}
	if former := b.predecessors(sink, into, 0); len(former) > 0 {
		n, err := attempt((*resolver).planLegacy)
		if err == nil && slices.ContainsFunc(former, func(q *query) bool { return n.unchangedFrom(q) || n.canFollow(q) == "" }) &&
			!slices.ContainsFunc(b.predecessors(sink, into, relationalPlanner), func(q *query) bool { return q.Statement == n.Statement }) {
			return n, nil
		}
	}
	if former := b.roundingPredecessors(sink, into); len(former) > 0 {
		n, err := attempt((*resolver).planAsStored)
		continues := func(q *query) bool { return n.unchangedFrom(q) || n.repeats(q) || n.canFollow(q) == "" }
		if err == nil && (slices.ContainsFunc(former, continues) || b.keepsEarlierTypes(n)) {
			return n, nil
		}
		b.forgetRounding()
	}
	n, err := attempt((*resolver).planRelational)
	if b.cause == nil && (err != nil || len(encode(&body{Query: &n.query})) > definition.MaxBytes) {
		if old, refused := attempt((*resolver).planLegacy); refused == nil {
			b.remark("the query is planned as in 0.2.0, and stays so: %v", cmp.Or(err, errors.New("its plan is too large to store")))
			return old, nil
		}
		b.cause = nil
	}
	return n, err
}

// predecessors lists the queries of a planner that a statement might continue.
func (b *binder) predecessors(sink, into syntax.Name, planner int) []*query {
	inserts := into != syntax.Name{}
	return cmp.Or(b.before, b.draft).live(func(q *query) bool {
		return q.Planner == planner && !q.Beside && q.writes(sink.Text) && inserts == (q.Named == "") && (!inserts || b.before != nil)
	})
}

var errNotLegacy = errors.New("the statement needs the relational planner")

// planLegacy parses the statement again in the grammar of 0.2.0, so the positions in its errors are not for users.
func (r *resolver) planLegacy(st syntax.Statement, n *candidate) error {
	all, err := syntax.Parse(n.Statement)
	if err != nil || len(all) != 1 || r.dialect != syntax.KSQL {
		return errNotLegacy
	}
	switch old := all[0].(type) {
	case *syntax.Create:
		old.Name, _ = created(st) // see spelled
	case *syntax.Insert:
		r.into = old.Into
	}
	if err := r.revise(&n.recipe); err != nil {
		return err
	}
	if n.program, err = compileLegacy(all[0], n.env, n.options()); err != nil {
		return err
	}
	if slices.ContainsFunc(r.inputs, needsPlans) || needsPlans(n.program.Sink) {
		return errNotLegacy
	}
	r.adopt(n)
	return nil
}

func (r *resolver) planRelational(st syntax.Statement, n *candidate) error {
	q, err := r.continuous(st)
	if err != nil {
		return err
	}
	if err := noParameters(st, q.Plan); err != nil {
		return err
	}
	n.Planner, n.Dialect, n.Revision, n.Settings = relationalPlanner, r.dialect, sql.NewestRevision, r.settings()
	if _, n.Materialized = st.(*syntax.CreateView); n.Materialized {
		n.Latest, n.Filling = false, true
		if q.Sink.Topic == q.Sink.Name && config.CheckName(q.Sink.Topic) != nil {
			q.Sink.Topic = slug(q.Sink.Name)
		}
	}
	if err := r.layOut(q, n); err != nil {
		return err
	}
	r.adopt(n)
	r.warnOfKeylessJoins(q.Plan)
	if n.Times = q.Plan.Times; n.Materialized {
		r.warnOfClock(q, n.env)
	}
	r.warnOfTextKeys(r.inputs)
	n.Plan, err = deflated(q)
	return err
}

// continuous binds a persistent or a push query.
func (r *resolver) continuous(st syntax.Statement) (*dataflow.Query, error) {
	q, err := r.bindContinuous(st)
	if err == nil && q.Sink != nil && hasUnreadableKey(*q.Sink) {
		q, err = r.bindInMillis(st)
	}
	if err == nil {
		r.warnOfUnwrappedJSON(q.Sink)
		r.warnOfEarlierViews()
		r.warnOfUnloggedColumns()
		r.warnOfUnits(q.Plan)
		r.warnOfDoubts(st, q.Plan, q.Statement != nil)
		if q.Sink != nil {
			r.noteAssumedText(st, q.Plan, q.Statement != nil)
		}
		_, err = r.warnOfInexact(q.Plan, r.bindEnv().Scope, true)
	}
	if err == nil {
		_, err = r.noteMySQLMeanings(st.Span().Text, q.Plan, r.bindEnv().Scope)
	}
	return q, err
}

func (r *resolver) bindContinuous(st syntax.Statement) (*dataflow.Query, error) {
	names, env := r.bindEnv(), r.env()
	env.Functions = names.Scope.Functions
	if v, ok := st.(*syntax.CreateView); ok {
		p, err := bind.Query(v.Query, names)
		if err != nil {
			return nil, err
		}
		return dataflow.NewView(v, p, env)
	}
	if q, ok := st.(*syntax.Query); ok && r.dialect == syntax.Postgres {
		p, err := bind.Query(q, names)
		if err != nil {
			return nil, err
		}
		return dataflow.NewPush(p, env)
	}
	out, err := bind.Continuous(st, names)
	if err != nil {
		return nil, err
	}
	return dataflow.NewStatement(out, env)
}

// adopt records what a candidate's program reads and writes.
func (r *resolver) adopt(n *candidate) {
	p := n.program
	n.Inputs, n.Topic, n.Sink, n.State, n.Views = r.inputs, p.Sink.Topic, p.Sink, p.State, map[string]string{}
	for _, s := range p.Sources {
		n.Reads = append(n.Reads, s.Name)
	}
	for _, v := range r.views {
		n.Views[v.Name] = v.View.Digest
	}
	if r.into == (syntax.Name{}) {
		n.Named = n.Sink.Topic
	}
}

// samePlan reports whether a materialized view has the SELECT, the columns and the inputs of an existing one.
func (n *candidate) samePlan(old *query) bool {
	is, err := n.made().query()
	was, errOld := old.made().query()
	return err == nil && errOld == nil && is.Text == was.Text && reflect.DeepEqual(n.Sink.Columns, old.Sink.Columns) &&
		sameSources(old.Inputs, n.Inputs) && maps.Equal(old.Views, n.Views)
}

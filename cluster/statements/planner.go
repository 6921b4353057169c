package statements

import (
	"cmp"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// begin plans the statement of a new persistent query. It takes the planner of 0.2.0 while a node has no other, and to continue a query
// of that planner with its state.
func (b *binder) begin(st syntax.Statement, sink, into syntax.Name, u use) (*candidate, error) {
	start := func() (*resolver, *candidate) {
		r, number := &resolver{binder: b, use: u, into: into}, b.draft.given+1
		q := query{ID: queryID(st, number), owner: b.owner}
		q.recipe = recipe{Statement: st.Span().Text, App: appName(sink.Text, number), Latest: b.properties[offsetReset] == "latest"}
		return r, &candidate{query: q, env: r.env()}
	}
	unknown, former := b.knowPlans(), b.legacyWriters(sink, into)
	_, isView := st.(*syntax.CreateView)
	if old, ok := b.legacyTree(st); ok && (unknown != nil || len(former) > 0 || !isView) {
		r, n := start()
		err := r.planLegacy(old, n)
		if unknown != nil || !isView {
			return n, err
		}
		if err == nil && slices.ContainsFunc(former, func(q *query) bool { return n.unchangedFrom(q) || n.canFollow(q) == "" }) {
			return n, nil
		}
		b.cause = nil
	}
	if unknown != nil {
		return nil, unknown
	}
	r, n := start()
	return n, r.planRelational(st, n)
}

// legacyWriters lists the queries of the planner of 0.2.0 that a statement might continue.
func (b *binder) legacyWriters(sink, into syntax.Name) []*query {
	inserts := into != syntax.Name{}
	return cmp.Or(b.before, b.draft).live(func(q *query) bool {
		return q.Planner == 0 && !q.Beside && q.writes(sink.Text) && inserts == (q.Named == "") && (!inserts || b.before != nil)
	})
}

// legacyTree parses a statement again in the grammar of 0.2.0, with the same positions.
func (b *binder) legacyTree(st syntax.Statement) (_ syntax.Statement, ok bool) {
	at := st.Span().Pos
	if b.dialect != syntax.KSQL {
		return nil, false
	}
	column := strings.Repeat(" ", at.Column-1)
	lines := strings.Repeat("\n", at.Line-1)
	all, _ := syntax.Parse(strings.Repeat(" ", max(0, at.Offset-len(lines)-len(column))) + lines + column + st.Span().Text)
	if len(all) != 1 {
		return nil, false
	}
	if c, ok := all[0].(*syntax.Create); ok {
		c.Name, _ = created(st) // see spelled
	}
	return all[0], true
}

func (r *resolver) planLegacy(st syntax.Statement, n *candidate) (err error) {
	if err := r.revise(&n.recipe); err != nil {
		return err
	}
	if n.program, err = compileLegacy(st, n.env, n.options()); err != nil {
		return err
	}
	if slices.ContainsFunc(r.inputs, needsPlans) || needsPlans(n.program.Sink) {
		return cmp.Or(r.knowPlans(), errors.New("the statement needs the relational planner"))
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
	}
	if n.program, err = compileDataflow(q, n.env, dataflowOptions(n.options())); err != nil {
		return err
	}
	r.adopt(n)
	n.Plan, err = deflated(q)
	return err
}

// continuous binds a persistent or a push query.
func (r *resolver) continuous(st syntax.Statement) (*dataflow.Query, error) {
	names, env := r.bindEnv(), r.env()
	env.Functions = names.Scope.Functions
	if v, ok := st.(*syntax.CreateView); ok {
		p, err := bind.Query(v.Query, names)
		if err != nil {
			return nil, err
		}
		return dataflow.NewView(v, p, env)
	}
	if q, ok := st.(*syntax.Query); ok {
		p, err := bind.Query(q, names)
		if err != nil {
			return nil, err
		}
		return dataflow.NewPush(p, env)
	}
	return nil, syntax.Codef(notSupported, st.Span().Pos, "write CREATE MATERIALIZED VIEW for this query")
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

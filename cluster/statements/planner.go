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

// There are two planners: that of release 0.2.0 (legacy), and the relational one. They lay out state differently, so a
// query keeps its state only if it keeps its planner. planPersistent takes the first of these plans that applies:
//
//  1. While a node lacks the relational planner: the legacy plan, which all nodes can run.
//  2. If the statement continues a legacy query with its state: the legacy plan.
//  3. If it continues a query of release 0.3.0, which rounds times to milliseconds: a relational plan with that
//     release's types.
//  4. The relational plan.
//  5. If that fails because of the text alone, or is too large to store: the legacy plan, so that what 0.2.0 has
//     accepted still runs.
//
// Whether a statement continues a query shows only in its plan, so each step plans it anew. For example, release 0.2.0
// has started
//
//	CREATE TABLE totals AS SELECT id, COUNT(*) AS n FROM orders GROUP BY id
//
// A CREATE OR REPLACE with the same SELECT ends at step 2, and the counts go on. With GROUP BY region, the plan of step
// 2 cannot continue that query and is discarded. Step 4 plans the statement, and persistent.go starts it with an empty
// state.
//
// Special cases:
//   - Errors come from the relational planner, even in step 1: the positions in the legacy planner's errors are not for
//     users.
//   - Step 1 never replaces a relational query, which would lose its state. The statement has to wait for the upgrade.
//   - Step 5 does not follow an error with a cause (binder.cause), such as a denied permission: another planner cannot
//     help there.

// planRequest is the statement of a persistent query that is being planned.
type planRequest struct {
	binder    *binder
	statement syntax.Statement
	sink      syntax.Name // the source that the query writes
	into      syntax.Name // the same for an INSERT, and otherwise zero
	mode      declareMode
}

// planPersistent plans the statement of a new persistent query.
func (b *binder) planPersistent(st syntax.Statement, sink, into syntax.Name, mode declareMode) (*candidate, error) {
	p := planRequest{binder: b, statement: st, sink: sink, into: into, mode: mode}
	if upgrading := b.knowPlans(); upgrading != nil {
		return p.planDuringUpgrade(upgrading)
	}
	if n := p.continueLegacy(); n != nil {
		return n, nil
	}
	if n := p.continueRounding(); n != nil {
		return n, nil
	}
	return p.planAnew()
}

// planWith makes one attempt. Each has its own resolver and candidate, but they share the binder's draft and notes.
func (p planRequest) planWith(planner func(*resolver, syntax.Statement, *candidate) error) (*candidate, error) {
	b := p.binder
	st := p.statement
	r := &resolver{binder: b, mode: p.mode, insertInto: p.into}
	number := b.draft.given + 1
	n := &candidate{query: query{ID: queryID(st, number), owner: b.owner}, env: r.env()}
	n.recipe = recipe{Statement: st.Span().Text, App: appName(p.sink.Text, number), Latest: b.properties[offsetReset] == "latest"}
	b.cause = nil
	return n, planner(r, st, n)
}

// planDuringUpgrade does step 1. upgrading is the error for a valid statement that needs the relational planner.
func (p planRequest) planDuringUpgrade(upgrading error) (*candidate, error) {
	n, err := p.planWith((*resolver).planLegacy)
	if err != nil {
		if _, invalid := p.planWith((*resolver).planRelational); invalid != nil { // waiting for the upgrade would not help
			return nil, invalid
		}
		return nil, upgrading
	}
	if len(p.binder.predecessors(p.sink, p.into, relationalPlanner)) > 0 {
		return nil, upgrading
	}
	p.binder.remark("a node has an earlier build, so the query is planned as in 0.2.0, and stays so")
	return n, nil
}

// continueLegacy does step 2. It returns nil if that does not apply.
func (p planRequest) continueLegacy() *candidate {
	former := p.binder.predecessors(p.sink, p.into, legacyPlanner)
	if len(former) == 0 {
		return nil
	}
	n, err := p.planWith((*resolver).planLegacy)
	continues := func(q *query) bool { return n.unchangedFrom(q) || n.canFollow(q) == "" }
	if err != nil || !slices.ContainsFunc(former, continues) {
		return nil
	}
	// A headless file may have INSERTs of both planners into one stream. One that already runs with a relational plan
	// must not take the state of another.
	sameText := func(q *query) bool { return q.Statement == n.Statement }
	if slices.ContainsFunc(p.binder.predecessors(p.sink, p.into, relationalPlanner), sameText) {
		return nil
	}
	return n
}

// continueRounding does step 3. It returns nil if that does not apply. An automatic rebuild takes this plan even
// without the state, unless the view uses a type that release 0.3.0 lacks.
func (p planRequest) continueRounding() *candidate {
	former := p.binder.roundingPredecessors(p.sink, p.into)
	if len(former) == 0 {
		return nil
	}
	n, err := p.planWith((*resolver).planAsStored)
	continues := func(q *query) bool { return n.unchangedFrom(q) || n.repeats(q) || n.canFollow(q) == "" }
	if err == nil && (slices.ContainsFunc(former, continues) || p.binder.keepsEarlierTypes(n)) {
		return n
	}
	p.binder.forgetRounding()
	return nil
}

// planAnew does steps 4 and 5. If both fail, the result is that of step 4; a plan that is too large is rejected when it
// is stored.
func (p planRequest) planAnew() (*candidate, error) {
	b := p.binder
	n, err := p.planWith((*resolver).planRelational)
	if b.cause != nil {
		return n, err
	}
	storable := err == nil && len(encode(&body{Query: &n.query})) <= definition.MaxBytes
	if storable {
		return n, nil
	}
	legacy, legacyErr := p.planWith((*resolver).planLegacy)
	if legacyErr != nil {
		b.cause = nil // it belongs to legacyErr, which is not reported
		return n, err
	}
	b.remark("the query is planned as in 0.2.0, and stays so: %v", cmp.Or(err, errors.New("its plan is too large to store")))
	return legacy, nil
}

// predecessors lists the queries of a planner that a statement might continue. A CREATE may continue the query that
// produces its source, but not a replacement that still catches up. An INSERT always adds a query, except in a headless
// file, which is applied at each start.
func (b *binder) predecessors(sink, into syntax.Name, planner int) []*query {
	inserts := into != syntax.Name{}
	if inserts && b.before == nil {
		return nil
	}
	return cmp.Or(b.before, b.draft).live(func(q *query) bool {
		sameKind := inserts == (q.Named == "")
		return sameKind && q.Planner == planner && !q.Beside && q.writes(sink.Text)
	})
}

var errNotLegacy = errors.New("the statement needs the relational planner")

// planLegacy parses the statement again in the grammar of 0.2.0, so the positions in its errors are not for users.
func (r *resolver) planLegacy(st syntax.Statement, n *candidate) error {
	all, err := syntax.Parse(n.Statement)
	if err != nil || len(all) != 1 || r.dialect != syntax.KSQL {
		return errNotLegacy
	}
	if old, ok := all[0].(*syntax.Create); ok {
		old.Name, _ = created(st) // see spelled
	}
	if err := r.revise(&n.recipe); err != nil {
		return err
	}
	if n.program, err = compileLegacy(all[0], n.env, n.options()); err != nil {
		return err
	}
	// It is compiled from its text again, where a name must be a key.
	relabelled := func(s sql.Source) bool { return r.draft.nameOf(s.Name) != s.Name }
	if slices.ContainsFunc(r.inputs, relabelled) || r.asCreated(&source{Source: n.program.Sink}).fullName() != n.program.Sink.Name {
		return errNotLegacy
	}
	// A node without the relational planner may run this query, and would misread such a source.
	if slices.ContainsFunc(r.inputs, needsPlans) || needsPlans(n.program.Sink) {
		return errNotLegacy
	}
	r.adopt(n)
	return nil
}

// planRelational binds the statement and compiles it. The candidate stores the plan itself, so other nodes do not bind
// the text again.
func (r *resolver) planRelational(st syntax.Statement, n *candidate) error {
	q, err := r.continuous(st)
	if err != nil {
		return err
	}
	if err := noParameters(st, q.Plan); err != nil {
		return err
	}
	n.Planner = relationalPlanner
	n.Dialect = r.dialect
	n.Revision = sql.NewestRevision
	n.Settings = r.settings()
	_, n.Materialized = st.(*syntax.CreateView)
	if n.Materialized {
		n.Latest = false // a view has the result of all its input, whatever auto.offset.reset says
		n.Filling = true
		namedAfterView := q.Sink.Topic == q.Sink.Name
		if namedAfterView && config.CheckName(q.Sink.Topic) != nil { // a quoted name may be any text
			q.Sink.Topic = slug(q.Sink.Name)
		}
	}
	if err := r.layOut(q, n); err != nil {
		return err
	}
	r.adopt(n)
	r.warnOfKeylessJoins(q.Plan)
	n.Times = q.Plan.Times
	if n.Materialized {
		r.warnOfClock(q, n.env)
	}
	r.warnOfTextKeys(r.inputs)
	n.Plan, err = deflated(q)
	return err
}

// continuous binds a persistent or a push query, and adds the warnings about it. Only a bound query shows whether its
// key has microseconds that the key's format has no room for; it is then bound again in milliseconds.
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

// bindContinuous binds a materialized view, and a push query in the dialect postgres, like a SELECT over tables. All
// other statements get ksqlDB's joins and groups.
func (r *resolver) bindContinuous(st syntax.Statement) (*dataflow.Query, error) {
	names := r.bindEnv()
	env := r.env()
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
	n.Inputs = r.inputs
	n.Topic = p.Sink.Topic
	n.Sink = p.Sink
	n.State = p.State
	n.Views = map[string]string{}
	for _, s := range p.Sources {
		n.Reads = append(n.Reads, s.Name)
	}
	for _, v := range r.views {
		n.Views[v.Name] = v.View.Digest
	}
	if r.insertInto == (syntax.Name{}) { // an INSERT names no topic
		n.Named = n.Sink.Topic
	}
}

// samePlan reports whether a materialized view has the SELECT, the columns and the inputs of an existing one.
func (n *candidate) samePlan(old *query) bool {
	is, err := n.made().query()
	was, errOld := old.made().query()
	if err != nil || errOld != nil {
		return false
	}
	sameResult := is.Text == was.Text && reflect.DeepEqual(n.Sink.Columns, old.Sink.Columns)
	return sameResult && sameSources(old.Inputs, n.Inputs) && maps.Equal(old.Views, n.Views)
}

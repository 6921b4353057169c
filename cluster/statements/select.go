package statements

import (
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/rewrite"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// planned is a SELECT or a PRINT that is ready for a session. It is immutable.
type planned struct {
	transient.Select
	statement  syntax.Statement
	parameters []row.Type
	limit      syntax.Expr // that the session applies; nil: none
	trial      *program    // of a push query, for its description
	calls      bool        // it may call a function of PostgreSQL's catalog
	bytes      int64       // see planBytes
	meanings   []string    // see noteMySQLMeanings

	// A reusable plan stays valid while these do.
	reusable bool
	catalog  *catalog
	zone     *time.Location
	path     string // see pathText
	reads    []*source
	tables   []tableUse

	expanded []sql.Source // see watchExpansion
}

func (b *binder) planSelect(q *syntax.Query, u declareMode) (*planned, error) {
	r := &resolver{binder: b, mode: u, adHoc: true}
	p := &planned{statement: q, catalog: b.draft, zone: b.request.Session.Zone, path: b.pathText()}
	plan := r.planBatch
	if q.Emit != syntax.EmitNone {
		plan = r.planPush
	}
	if err := orFull(b.sampler.ctx, plan(q, p)); err != nil {
		return nil, err
	}
	p.Sources, p.reusable = r.inputs, u == declareNever && p.Plan != nil && !r.readsSystem && !r.warned
	p.tables = r.tables
	for _, name := range r.names() {
		s := b.draft.sources[fold(name)]
		if p.reads = append(p.reads, s); s != nil && s.materialized() && b.seesSource(s) {
			p.Materialized = append(p.Materialized, name)
		}
	}
	return p, nil
}

// validFor reports whether a kept plan may serve a request. The session checks the permission to read.
func (p *planned) validFor(b *binder) bool {
	return p.catalog == b.draft && p.zone == b.request.Session.Zone && p.path == b.pathText() &&
		!slices.ContainsFunc(p.reads, func(s *source) bool { return !b.seesSource(s) }) &&
		!slices.ContainsFunc(p.Sources, func(in sql.Source) bool { return !b.readsAsPlanned(in) })
}

func (r *resolver) planBatch(q *syntax.Query, p *planned) error {
	env := r.bindEnv()
	bound, err := bind.Query(q, env)
	if err != nil {
		return err
	}
	env.Scope.Interrupted = r.sampler.ctx.Err // only binding has a deadline
	if p.Plan, err = rewrite.ForBatch(bound, env.Scope); err != nil {
		return err
	}
	p.Columns, p.parameters = bound.Root.Columns[:bound.Visible], bound.Parameters
	if p.Inexact, err = r.warnOfInexact(p.Plan, env.Scope, false); err != nil {
		return err
	}
	if p.meanings, err = r.noteMySQLMeanings(q.Text, p.Plan, env.Scope); err != nil {
		return err
	}
	p.Inexact = append(p.Inexact, r.warnOfDoubts(q, p.Plan, false)...)
	p.Inexact = slices.Concat(p.Inexact, r.warnOfEarlierViews(), r.warnOfUnits(p.Plan))
	p.bytes, p.expanded = planBytes(p.Plan), r.expanded
	p.Repeated, p.calls = repeatedScans(p.Plan), r.readsSystem || mayCall(p.Plan)
	if _, plain := q.Limit.(*syntax.Literal); plain && r.dialect == syntax.KSQL { // for the message "Limit reached"
		p.limit = q.Limit
	}
	return nil
}

// repeatedScans lists the sources that a plan reads in more than one place.
func repeatedScans(p *rel.Plan) (names []string) {
	visits, scans := map[*rel.Node]int{}, map[string]int{}
	var visit func(*rel.Node)
	visit = func(n *rel.Node) {
		if visits[n]++; visits[n] > 2 {
			return
		}
		if s, ok := n.Op.(*rel.Scan); ok {
			if scans[s.Source.Name]++; scans[s.Source.Name] == 2 {
				names = append(names, s.Source.Name)
			}
		}
		for _, sub := range rel.Subplans(n) {
			visit(sub.Root)
		}
		for _, in := range n.Inputs {
			visit(in)
		}
	}
	visit(p.Root)
	return names
}

// mayCall reports whether a plan has a call, or a cast or a parameter of a type such as regclass, whose conversion is a call.
func mayCall(p *rel.Plan) bool {
	calls := slices.ContainsFunc(p.Parameters, func(t row.Type) bool { return strings.HasPrefix(t.Postgres, "reg") })
	rel.Walk(p.Root, func(n *rel.Node) bool {
		for _, e := range rel.Expressions(n) {
			syntax.Walk(e, func(e syntax.Expr) bool {
				switch e.(type) {
				case *syntax.Call, *syntax.Cast:
					calls = true
				}
				return !calls
			})
		}
		return !calls
	})
	return calls
}

// planPush plans a SELECT with EMIT. Without ORDER BY, its LIMIT counts the rows that are sent.
func (r *resolver) planPush(q *syntax.Query, p *planned) (err error) {
	if len(q.OrderBy) == 0 {
		p.limit, q = q.Limit, new(*q)
		q.Limit = nil
	}
	flow, err := r.continuous(q)
	if err != nil {
		return err
	}
	flow.OrdersMovedKeys = slices.ContainsFunc(r.inputs, r.mayScatterKeys)
	p.bytes = 2 * planBytes(flow.Plan) // and the operators of its topology
	p.calls, p.parameters = true, withLimitParameters(flow.Plan.Parameters, p.limit)
	compile := func(s expr.Scope, parameters row.Row, o sql.Options) (*program, error) {
		options := dataflowOptions(o)
		options.Cluster.Placement = r.engine.placementOf
		options.Parameters, options.Zone, options.Memory, options.Workspace = parameters, s.Zone, s.Memory, s.Workspace
		return compileDataflow(flow, sql.Env{Formats: r.formats, Functions: s.Functions, Failed: s.Failed, Interrupted: s.Interrupted}, options)
	}
	scope, values := r.sessionScope(true), make(row.Row, len(p.parameters))
	scope.Failed = func(syntax.Pos, string) {}
	copy(values, r.request.Parameters)
	if p.trial, err = compile(scope, values, r.trialOptions()); err != nil {
		return err
	}
	p.Columns, p.Retracts = p.trial.Columns, p.trial.Upsert
	p.Push = func(s expr.Scope, parameters row.Row, o sql.Options) (*topology.Topology, error) {
		compiled, err := compile(s, parameters, o)
		if err != nil {
			return nil, err
		}
		return compiled.Topology, nil
	}
	return nil
}

// withLimitParameters adds the parameters that occur only in a LIMIT, which is the last clause.
func withLimitParameters(types []row.Type, limit syntax.Expr) []row.Type {
	syntax.Walk(limit, func(e syntax.Expr) bool {
		if p, ok := e.(*syntax.Parameter); ok && p.Number == len(types)+1 {
			types = append(slices.Clip(types), row.Of(row.BigInt))
		}
		return true
	})
	return types
}

// rowLimit returns after how many rows the session ends, or -1.
func (p *planned) rowLimit(scope expr.Scope, values row.Row) (int64, error) {
	if st, ok := p.statement.(*syntax.Print); ok {
		return st.Limit, nil
	} else if p.limit == nil {
		return -1, nil
	}
	at, count := p.limit.Position(), row.Of(row.BigInt)
	c, err := rel.Compiler{Scope: scope, Parameters: p.parameters, Values: values}.Expr(&syntax.Cast{Pos: at, X: p.limit, Type: count})
	if err != nil {
		return 0, err
	}
	switch v, err := expr.Assign(c, count); {
	case err != nil || !v.Set:
		return -1, err
	case v.Int() < 0:
		return 0, syntax.Codef(negativeLimit, at, "LIMIT must not be negative")
	default:
		return v.Int(), nil
	}
}

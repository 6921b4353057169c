package dataflow

import (
	"cmp"
	"fmt"
	"sync"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxStores bounds the stateful operators of a query, each of which needs topics.
const maxStores = 200

// lowering adds the topology's nodes for those of a plan.
type lowering struct {
	query    *Query
	env      source.Env
	options  Options
	b        *topology.Builder
	plan     *Plan
	compiler rel.Compiler
	tasks    *checkpoint.Tasks

	ksql      bool // it is one of ksqlDB's statements
	transient bool // it is a push query
	view      bool // it is a materialized view
	defers    bool // operators may hold results back until the commit
	retracts  bool // some flow is not append-only
	finalized bool // an operator has applied EMIT FINAL
	builders  int  // expressions so far that count against a row's budget

	reusesRows     bool     // see operator.Task; it is known when the topology is built
	projectedBytes int64    // the most that the select lists so far can build of one row
	shared         sync.Map // taskAttempt → its *taskShared

	inputs   map[string]*input // by topic
	flows    map[*rel.Node]flow
	untimed  map[*rel.Node]bool // lowerTimed has left the node to the general operators
	lineages map[*rel.Node]lineage
	counts   map[string]int
	notes    []string
	label    string // of the next nodes

	upserted    *rel.Node // its only reader is a sink that replaces rows by key, so its flow has new results as inserts
	times       map[*rel.Node]eventTime
	primaryKeys map[*rel.Node]columnSets
	tables      map[string]keyedTable // see storedTable
	kept        map[*rel.Node]keptRows
}

func newLowering(q *Query, env source.Env, o Options) *lowering {
	l := &lowering{
		query: q, env: env, options: o, plan: &Plan{Columns: q.Plan.Root.Columns[:q.Plan.Visible]},
		ksql: q.Statement != nil || q.Plan.Dialect != syntax.Postgres, transient: q.Sink == nil,
		inputs: map[string]*input{}, flows: map[*rel.Node]flow{}, lineages: map[*rel.Node]lineage{}, counts: map[string]int{},
		times: map[*rel.Node]eventTime{}, primaryKeys: map[*rel.Node]columnSets{}, tables: map[string]keyedTable{},
		kept: map[*rel.Node]keptRows{}, untimed: map[*rel.Node]bool{}, tasks: &checkpoint.Tasks{Compiling: env.Interrupted},
	}
	if !l.transient {
		l.plan.Sink, l.view = *q.Sink, !l.ksql
		l.plan.Sink.Topic = cmp.Or(o.Topic, q.Sink.Topic)
		// Other formats may have to wait for the schema registry, and only a record can be retried.
		l.defers = l.view && q.Sink.KeyFormat == source.JSONFormat && q.Sink.ValueFormat == source.JSONFormat
	}
	l.compiler = rel.Compiler{Parameters: q.Plan.Parameters, Values: o.Parameters, Scope: expr.Scope{
		Dialect: q.Plan.Dialect, Functions: env.Functions, Failed: env.Failed, Zone: o.Zone, Builds: func() { l.builders++ },
		Interrupted: l.tasks.Check, Tasks: l.tasks, Memory: cmp.Or(o.Memory, &expr.PlanMemory{Stored: env.Stored}),
		Workspace: cmp.Or(o.Workspace, expr.NewWorkspace(env.Hold)), Times: q.Plan.Times, Misread: env.Failed,
		MisreadConstant: env.MisreadConstant,
	}}
	if q.Plan.Times != expr.RoundedMillis {
		l.note("times", q.Plan.Times)
	}
	l.b = topology.NewBuilder(o.App, l.builderOptions()...)
	return l
}

// lower returns the flow of a node. A node that several others read is lowered once.
func (l *lowering) lower(n *rel.Node) (flow, error) {
	if f, ok := l.flows[n]; ok {
		return f, nil
	}
	f, err := l.lowerNode(n)
	l.poll()
	if err == nil && len(l.plan.Stores) > maxStores {
		err = syntax.Codef("54001", n.Pos, "the query needs more than %d state stores; split it into several views", maxStores)
	}
	f.columns = n.Columns
	l.flows[n], l.retracts = f, l.retracts || !f.appendOnly
	return f, err
}

func (l *lowering) lowerNode(n *rel.Node) (_ flow, err error) {
	if _, ok := n.Op.(*rel.Recursive); ok {
		return flow{}, unsupported(n.Pos, "WITH RECURSIVE cannot be kept up to date; run it as a plain SELECT")
	}
	if f, ok, err := l.lowerTimed(n); ok || err != nil {
		return f, err
	}
	in := make([]flow, len(n.Inputs))
	for i, input := range n.Inputs {
		if in[i], err = l.lower(input); err != nil {
			return flow{}, err
		}
	}
	l.untimed[n] = true
	return l.apply(n, in...)
}

// apply adds a node's operator to the flows of its inputs.
func (l *lowering) apply(n *rel.Node, in ...flow) (flow, error) {
	l.at(n)
	switch op := n.Op.(type) {
	case *rel.Scan:
		return l.scan(n, op)
	case *rel.Values:
		return l.values(n, op)
	case *rel.Project:
		return l.project(n, op, in[0])
	case *rel.Filter:
		return l.filter(n, op, in[0])
	case *rel.Unnest:
		return l.unnest(n, op, in[0])
	case *rel.Union:
		return l.union(n, in), nil
	case *rel.Aggregate:
		return l.aggregate(n, op, in[0])
	case *rel.Join:
		return l.join(n, op, in[0], in[1])
	case *rel.Rank:
		return l.rank(n, op, in[0]), nil
	case *rel.Over:
		return l.over(n, op, in[0])
	case *rel.Sort: // changes have no order
		return in[0], nil
	}
	return flow{}, unsupported(n.Pos, "this part of the query cannot be kept up to date; run it as a plain SELECT")
}

// poll ends the compilation, or later the calling task, if that is interrupted.
func (l *lowering) poll() { l.compiler.Scope.Interrupted.Poll() }

// name returns the name of the next operator of a kind, such as join-2.
func (l *lowering) name(kind string) string {
	l.counts[kind]++
	return l.lastName(kind)
}

func (l *lowering) lastName(kind string) string {
	return fmt.Sprintf("%s-%d", kind, l.counts[kind])
}

// metered reports whether the expressions compiled so far could exceed the budget of a row.
func (l *lowering) metered() bool { return l.builders*expr.MaxResultBytes > expr.MaxRowBytes }

// volatile returns an expression of a node that may give another result for the same row, or nil.
func (l *lowering) volatile(n *rel.Node) syntax.Expr {
	for _, e := range rel.Expressions(n) {
		if l.compiler.Scope.Volatile(e) {
			return e
		}
	}
	return nil
}

// refuseVolatile is for an operator that evaluates its expressions again to retract a row.
func (l *lowering) refuseVolatile(n *rel.Node) error {
	if e := l.volatile(n); e != nil {
		return unsupported(e.Position(), "this may give another result when its row is retracted; compute it as a column of a subquery")
	}
	return nil
}

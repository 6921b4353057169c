package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Each rule returns a new plan, which shares the unchanged nodes with the old one. They run in this order:
//
//  1. For a dataflow, LIMIT becomes a Rank, and Sort is dropped (rank.go).
//  2. Filters move towards the scans (filters.go, join_filters.go). That gives the joins of FROM s, u their conditions.
//  3. Subqueries become joins (subqueries.go). If any did, step 2 runs again for the new joins.
//  4. Equations in join conditions become keys (join_keys.go), and time ranges become bounds (bounds.go). This follows
//     the steps that add conditions to joins.
//  5. For a dataflow, equal aggregates and joins become one node (share.go).
//  6. Unused columns are removed (prune.go). This is last, since it would make equal nodes differ, and other steps add
//     columns.
//
// For SELECT s.c FROM s, u WHERE s.a = u.a AND u.b > 0:
//
//	Project s.c                             Project s.c
//	  Filter s.a = u.a AND u.b > 0            Join inner on s.a = u.a
//	    Join inner                      →       Scan s: a, c
//	      Scan s: a, b, c, at                   Filter u.b > 0
//	      Scan u: a, b, c, at                     Scan u: a, b
//
// Special cases:
//   - A continuous query in the dialect ksql keeps its state when CREATE OR REPLACE changes only its WHERE or HAVING.
//     So the rules that would let those clauses shape the state are off, and step 5 is one of them.
//   - The batch evaluator skips step 5, because it runs a shared node once for each reader anyway.
//   - Some rules can double a plan at each level of nesting. They count their work against maxCopied and maxBuilt.

// These limits are for the rewrites that can multiply a plan.
const (
	// maxCopied bounds the expression nodes that are moved or substituted. Beyond it, filters and projections stay where they are.
	maxCopied = 500_000
	// maxBuilt bounds the columns and expression nodes that are built to turn subqueries into joins.
	maxBuilt = 200_000
)

// ForBatch prepares a plan for the batch evaluator. Subqueries that do not become joins stay, and run row by row. Of scope it uses
// Functions, and Interrupted and Workspace, whose errors it passes on.
func ForBatch(plan *rel.Plan, scope expr.Scope) (_ *rel.Plan, err error) {
	defer checkpoint.Recover(&err)
	return newRewriter(plan, scope).run(plan.Root)
}

// ForDataflow prepares a plan for a continuous query. The result has no Subplan, lateral join or Sort. Its only Limit is at the root
// of a query with EMIT, which it ends. What cannot be expressed so is refused with a *syntax.Error.
func ForDataflow(plan *rel.Plan, scope expr.Scope) (_ *rel.Plan, err error) {
	defer checkpoint.Recover(&err)
	r := newRewriter(plan, scope)
	r.dataflow = true
	r.ksql = plan.Dialect != syntax.Postgres
	return r.run(r.removeOrder(plan.Root))
}

// rewriter keeps its first error.
type rewriter struct {
	plan          *rel.Plan
	compiler      rel.Compiler
	dataflow      bool
	ksql          bool                 // a continuous query in that dialect, whose state must not depend on its WHERE and HAVING
	traits        map[*rel.Node]traits // the cache of traitsOf
	copied, built int                  // the work so far; see maxCopied and maxBuilt
	err           error
}

func newRewriter(plan *rel.Plan, scope expr.Scope) *rewriter {
	scope = expr.Scope{Dialect: plan.Dialect, Functions: scope.Functions, Interrupted: scope.Interrupted, Workspace: scope.Workspace}
	scope.Times = plan.Times
	return &rewriter{plan: plan, compiler: rel.Compiler{Scope: scope, Parameters: plan.Parameters}, traits: map[*rel.Node]traits{}}
}

func (r *rewriter) run(root *rel.Node) (*rel.Plan, error) {
	root = r.pushFilters(root)
	if joined := r.bottomUp(root, r.joinSubqueries); joined != root && r.err == nil {
		root = r.pushFilters(joined)
	}
	if r.err != nil {
		return nil, r.err
	}
	root = r.bottomUp(root, r.findKeys)
	if r.dataflow && !r.ksql {
		root = r.shareEqualNodes(root)
	}
	// Columns that the rules have computed have no names, so the root gets those of the query again.
	root = edited(r.prune(root), func(n *rel.Node) { n.Columns = r.plan.Root.Columns })
	return edited(r.plan, func(p *rel.Plan) { p.Root = root }), nil
}

// poll unwinds the stack to ForBatch or ForDataflow if the statement was interrupted.
func (r *rewriter) poll() { r.compiler.Scope.Interrupted.Poll() }

// refuse records that a dataflow cannot compute something. The caller goes on with a placeholder, which run discards.
func (r *rewriter) refuse(at syntax.Pos, what, instead string) {
	if r.err == nil {
		r.err = syntax.Codef("0A000", at, "%s cannot be kept up to date; %s", what, instead)
	}
}

// chargeCopy counts a copy of e, and reports whether it is within maxCopied.
func (r *rewriter) chargeCopy(e syntax.Expr) bool {
	r.poll()
	if r.copied <= maxCopied { // beyond the limit, measuring e would itself be unbounded work
		r.copied += size(e)
	}
	return r.copied <= maxCopied
}

// bottomUp converts each node once, after its inputs and subqueries. It returns root itself if nothing changes.
func (r *rewriter) bottomUp(root *rel.Node, convert func(*rel.Node) *rel.Node) *rel.Node {
	done := map[*rel.Node]*rel.Node{}
	var visit func(*rel.Node) *rel.Node
	visit = func(n *rel.Node) *rel.Node {
		if done[n] == nil {
			done[n] = convert(withInputs(mapSubplans(n, visit), mapped(n.Inputs, visit)...))
			r.poll()
		}
		return done[n]
	}
	return visit(root)
}

// mapSubplans converts the roots of n's subqueries. It returns n itself if none changes.
func mapSubplans(n *rel.Node, convert func(*rel.Node) *rel.Node) *rel.Node {
	if rel.Subplans(n) == nil {
		return n
	}
	changed := false
	var within func(syntax.Expr) syntax.Expr
	within = func(e syntax.Expr) syntax.Expr {
		return replace(e, func(s *rel.Subplan) syntax.Expr {
			c := edited(s, func(c *rel.Subplan) {
				c.Root = convert(s.Root)
				c.Args = mapped(s.Args, within) // an argument may be a subquery too
			})
			changed = changed || c.Root != s.Root
			return c
		})
	}
	if c := rel.MapExpressions(n, within); changed {
		return c
	}
	return n
}

// readers counts for each node how many inputs and subqueries it is.
func readers(root *rel.Node) map[*rel.Node]int {
	count := map[*rel.Node]int{}
	rel.Walk(root, func(n *rel.Node) bool {
		for _, child := range children(n) {
			count[child]++
		}
		return true
	})
	return count
}

// children returns the inputs of n, and then the roots of its subqueries.
func children(n *rel.Node) []*rel.Node {
	return slices.Concat(n.Inputs, mapped(rel.Subplans(n), func(s *rel.Subplan) *rel.Node { return s.Root }))
}

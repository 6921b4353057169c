package batch

import (
	"cmp"
	"context"
	"time"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Env is what a plan is evaluated with.
type Env struct {
	Scanner     Scanner // may be nil if the plan has no Scan
	Parameters  row.Row // with the types of Plan.Parameters
	MemoryBytes int64   // 0: no limit
	// Hold, unless it is nil, is told the total that the query is about to hold. It may refuse a higher one with an error, which has the
	// effect of MemoryBytes. The caller of Run releases the last total.
	Hold func(bytes int64, operator string) error
	// Scope has the functions and the session's settings. Now is read once, and Failed is only called in the dialect KSQL.
	Scope expr.Scope
	// Skipped is called for each row that an aggregate or a stream's join of the dialect KSQL skips for a NULL key. It may be nil.
	Skipped func()
	// Pace is called wherever the query checks for its end, and may block to let others run. It may be nil.
	Pace func()
}

// Run passes the visible columns of each result row to emit, which may keep them. It blocks. Errors: *syntax.Error, also for an
// expression that fails in the dialect Postgres; *MemoryError; the cause of ctx; those of the Scanner, of Hold and of emit.
func Run(ctx context.Context, plan *rel.Plan, env Env, emit func(row.Row) error) (err error) {
	defer checkpoint.Recover(&err)
	q := &query{env: env, parameters: plan.Parameters, scope: env.Scope, memory: memory{limit: env.MemoryBytes}, done: ctx.Done()}
	q.memory.hold = env.Hold
	q.cause = func() error { return context.Cause(ctx) }
	q.read = func(r Request, emit sink) error { return env.Scanner.Scan(ctx, r, emit) }
	nowMs := time.Now().UnixMilli()
	if env.Scope.Now != nil {
		nowMs = env.Scope.Now()
	}
	q.scope.Dialect, q.scope.Now = cmp.Or(plan.Dialect, syntax.KSQL), func() int64 { return nowMs }
	q.scope.Resolve, q.scope.Builds, q.scope.Times = nil, nil, plan.Times
	q.scope.Interrupted, q.scope.Memory = q.check, cmp.Or(env.Scope.Memory, new(expr.PlanMemory))
	q.scope.Failed = func(at syntax.Pos, why string) { q.expressionFailed(at, expr.SQLState(why), expr.Message(why)) }

	root := q.compile(plan.Root, place{})
	if err := q.check(); err != nil {
		return err
	}
	err = root(func(r row.Row) error {
		if q.check() != nil || !q.fits("SELECT", Size(r)) || !q.fitsEncoded("a result row", printedBytes(plan.Root.Columns, r)) {
			return q.err
		}
		return emit(append(make(row.Row, 0, plan.Visible), r[:plan.Visible]...))
	})
	return cmp.Or(q.err, err)
}

// sink receives a row, which is only valid during the call.
type sink = func(row.Row) error

// operator produces the rows of a node. It can run many times, but not within itself.
type operator func(emit sink) error

// query is one evaluation of a plan.
type query struct {
	env        Env
	scope      expr.Scope
	parameters []row.Type
	memory     memory
	read       func(Request, sink) error

	done  <-chan struct{}
	cause func() error
	task  checkpoint.Check // in place of done, within a continuous query
	err   error            // the first error of the compilation or of an expression

	operators    int
	hintBytes    int
	dependencies map[*rel.Node]dependencies
}

// check returns the error that ends the query. Each loop that produces rows calls it.
func (q *query) check() error {
	q.task.Poll()
	if q.env.Pace != nil {
		q.env.Pace()
	}
	select {
	case <-q.done:
		q.fail(q.cause())
	default:
	}
	return q.err
}

// fail records err, which may be nil, unless there is an earlier error.
func (q *query) fail(err error) {
	if q.err == nil {
		q.err = err
	}
}

func (q *query) expressionFailed(at syntax.Pos, code, why string) {
	if q.scope.Dialect == syntax.Postgres {
		q.fail(syntax.Codef(code, at, "%s", why))
	} else if q.env.Scope.Failed != nil {
		q.env.Scope.Failed(at, why)
	}
}

func (q *query) account(operator string) *Account {
	return &Account{total: &q.memory, operator: operator}
}

// fits fails the query if one row or key alone exceeds the memory limit. Repeating a large value costs nothing until it is encoded.
func (q *query) fits(operator string, bytes int64) bool {
	if q.memory.limit > 0 && bytes > q.memory.limit {
		q.fail(&MemoryError{LimitBytes: q.memory.limit, Operator: operator})
		return false
	}
	return true
}

// send emits a row unless the query has ended.
func (q *query) send(emit sink, r row.Row) error {
	if err := q.check(); err != nil {
		return err
	}
	return emit(r)
}

func (q *query) sendAll(emit sink, rows []row.Row) error {
	for _, r := range rows {
		if err := q.send(emit, r); err != nil {
			return err
		}
	}
	return nil
}

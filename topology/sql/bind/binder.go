package bind

import (
	"cmp"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The limits of a query, with its views and WITH inlined.
const (
	maxNesting    = 200       // queries and joins within each other
	maxDepth      = 1000      // operators on one path of the plan
	maxNodes      = 10_000    // operators
	maxWork       = 4_000_000 // visits of columns and expression nodes
	maxParameters = 65535
	maxErrors     = 100
)

// bytesPerWork is how much of a literal or a name counts as one visit. EXPLAIN and stored plans repeat them at each use.
const bytesPerWork = 8

// SQLSTATE codes, named as in PostgreSQL.
const (
	featureNotSupported    = "0A000"
	invalidParameterValue  = "22023"
	syntaxError            = "42601"
	duplicateColumn        = "42701"
	ambiguousAlias         = "42P09"
	ambiguousColumn        = "42702"
	undefinedColumn        = "42703"
	duplicateAlias         = "42712"
	groupingError          = "42803"
	datatypeMismatch       = "42804"
	wrongObjectType        = "42809"
	undefinedFunction      = "42883"
	undefinedTable         = "42P01"
	undefinedParameter     = "42P02"
	invalidColumnReference = "42P10"
	invalidRecursion       = "42P19"
	windowingError         = "42P20"
	statementTooComplex    = "54001"
	tooManyColumns         = "54011"
)

// Query binds a query. The plan's root has exactly the selected columns. Errors are *syntax.Error, joined, or those of env.
func Query(q *syntax.Query, env Env) (*rel.Plan, error) {
	return run(env, q.Pos, func(b *binder) *rel.Plan {
		r := b.typed(b.query(q, nil, nil))
		b.checkEmit(q, r)
		return b.plan(b.selected(r), len(r.names), q.Emit)
	})
}

// binder binds one statement. After an error its methods go on with placeholders, so callers check only where they need real results.
type binder struct {
	env Env
	mode
	continuous bool // the keys of results are needed
	ruled      bool // a source so far has the types of a database
	start      syntax.Pos

	parameters []row.Type
	inferred   bool // a parameter had no type when it was first seen

	ids      map[syntax.Expr]int // see id
	shapes   map[string]int
	names    map[syntax.Expr]string // the result names of expressions that replace a call or a subquery
	topics   []string               // that the plan reads
	windowed bool                   // the plan has a time window

	serial, nesting, work int
	volatile              int // calls such as random() so far

	errs   []error
	faults int // errors so far, with those that are not reported
}

// mode is the part of a binder that changes within views and subqueries.
type mode struct {
	dialect syntax.Dialect
	// records selects ksqlDB's operators: a stream looks up a table, NULL is no group, and no rows have no aggregate.
	records    bool
	view       *syntax.Name // the statement's reference to the view that is being inlined
	public     []string     // see Env
	subqueries int          // enclosing subqueries in expressions
}

// run binds a statement, and once more if that has inferred types of parameters, since earlier expressions may depend on them.
func run[T any](env Env, start syntax.Pos, bind func(*binder) *T) (_ *T, err error) {
	defer checkpoint.Recover(&err)
	env.Scope.Dialect = cmp.Or(env.Scope.Dialect, syntax.KSQL)
	env.Scope.Failed, env.Scope.Builds = nil, nil
	for {
		b := &binder{
			env: env, mode: mode{dialect: env.Scope.Dialect, records: env.Scope.Dialect == syntax.KSQL, public: env.Public}, start: start,
			parameters: slices.Clone(env.Parameters),
			ids:        map[syntax.Expr]int{}, shapes: map[string]int{}, names: map[syntax.Expr]string{},
		}
		bound := bind(b)
		if b.failed() {
			return nil, inOrder(b.errs)
		}
		for i, t := range b.parameters {
			if t.Kind == row.Unknown {
				b.parameters[i], b.inferred = typeText, true
			}
		}
		if !b.inferred {
			return bound, nil
		}
		env.Parameters = b.parameters
	}
}

func (b *binder) plan(t *table, visible int, emit syntax.Emit) *rel.Plan {
	if len(t.free) > 0 {
		b.refuse(invalidColumnReference, t.free[0].outer.Pos, "%s is not known yet at this place; use it in an enclosing query",
			syntax.QuoteName(t.free[0].column.name))
	}
	return &rel.Plan{
		Root: t.node, Dialect: b.env.Scope.Dialect, Visible: visible, Parameters: b.parameters, Emit: emit, Times: b.env.Scope.Times,
	}
}

func (b *binder) postgres() bool { return b.dialect == syntax.Postgres }

func (b *binder) failed() bool { return len(b.errs) > 0 }

// report records an error that is no consequence of an earlier one.
func (b *binder) report(err error) {
	if b.faults++; len(b.errs) >= maxErrors {
		return
	}
	if marked := syntax.Errors(err); b.view != nil && len(marked) > 0 {
		err = syntax.Codef(marked[0].Code, b.view.Pos, "in the view %s: %s", syntax.QuoteName(b.view.Text), marked[0].Message)
	}
	b.errs = append(b.errs, err)
}

// fail records an error unless there is one already, which may have caused it.
func (b *binder) fail(err error) {
	if b.faults++; !b.failed() {
		b.report(err)
	}
}

// refuse is fail for a new error. It returns a placeholder.
func (b *binder) refuse(code string, at syntax.Pos, format string, args ...any) syntax.Expr {
	b.fail(syntax.Codef(code, at, format, args...))
	return null(at)
}

// spend counts work, and reports whether binding may go on.
func (b *binder) spend(work int) bool {
	b.env.Scope.Interrupted.Poll()
	if b.work += work; b.work > maxWork {
		b.tooComplex()
	}
	return b.work <= maxWork
}

func (b *binder) tooComplex() {
	b.refuse(statementTooComplex, b.start,
		"the query is too large or too deeply nested, with its views and WITH written out; keep a part of it in a materialized view")
}

// enter begins a level of nesting, and reports whether to bind it. If so, leave must follow.
func (b *binder) enter() bool {
	if b.nesting >= maxNesting {
		b.tooComplex()
	}
	if b.failed() {
		b.faults++
		return false
	}
	b.nesting++
	return true
}

func (b *binder) leave() { b.nesting-- }

// inOrder joins errors in the order of the text, without duplicates.
func inOrder(errs []error) error {
	if len(errs) == 1 || len(syntax.Errors(errs[0])) == 0 {
		return errs[0]
	}
	marked := syntax.Errors(errors.Join(errs...))
	slices.SortStableFunc(marked, func(a, b *syntax.Error) int { return a.Pos.Offset - b.Pos.Offset })
	errs = nil
	for _, e := range slices.CompactFunc(marked, func(a, b *syntax.Error) bool { return *a == *b }) {
		errs = append(errs, e)
	}
	return errors.Join(errs...)
}

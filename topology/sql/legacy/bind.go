package legacy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// query is a SELECT whose names are resolved.
type query struct {
	*syntax.Select
	env      source.Env
	tasks    *checkpoint.Tasks
	revision int // see Options
	from     from
	items    []item // with stars expanded: the statement's items, then the key parts that it omits
	shown    int    // the number of the statement's own items

	// The results of the latest binding.
	errs     []error
	failed   func(syntax.Pos, string)
	joins    []join
	memory   *expr.PlanMemory
	where    *expr.Compiled
	grouping *grouping // nil: it has no aggregates
	outputs  []expr.Compiled
	builders int // expressions whose results can be large
}

// item is a column of the result.
type item struct {
	name    string
	expr    syntax.Expr // nil: the key of a FULL JOIN, which neither side has in every row
	text    string      // canonical
	pos     syntax.Pos
	aliased bool
}

// newQuery resolves the sources and the items of a SELECT, and binds it for the first time.
func newQuery(s *syntax.Select, env source.Env, revision int) (*query, error) {
	f, err := readFrom(s, env)
	if err != nil {
		return nil, err
	}
	q := &query{Select: s, env: env, from: f, revision: revision, tasks: &checkpoint.Tasks{Compiling: env.Interrupted}}
	for _, in := range f.inputs() {
		in.revision = revision
	}
	if err := q.readItems(); err != nil {
		return nil, err
	}
	if q.grouping, err = newGrouping(q); err != nil {
		return nil, err
	}
	return q, q.bind()
}

// settle binds the query for the last time.
func (q *query) settle() error {
	if err := q.bind(); err != nil { // items may have been added
		return err
	}
	if q.from.settle(); q.grouping != nil {
		q.grouping.settle()
	}
	q.failed = q.env.Failed
	return q.bind()
}

func (q *query) bind() error {
	q.errs, q.joins, q.outputs, q.builders, q.memory = nil, nil, nil, 0, &expr.PlanMemory{Stored: q.env.Stored}
	for i := range q.Joins {
		q.joins = append(q.joins, q.bindJoin(i))
	}
	scope := q.scope(q.from.resolver(0))
	q.where = q.condition("WHERE", q.Where, scope)
	if q.PartitionBy != nil {
		q.compile(q.orItem(q.PartitionBy), scope)
	}
	if q.grouping != nil {
		scope = q.grouping.bind()
	}
	for _, it := range q.items {
		if it.expr == nil {
			q.outputs = append(q.outputs, expr.Compiled{Type: q.joins[0].keyType, Eval: func(row.Row) row.Value { return row.Value{} }})
			continue
		}
		q.outputs = append(q.outputs, q.compile(it.expr, scope))
	}
	return inOrder(q.errs)
}

// inOrder joins errors in the order of the text, without duplicates.
func inOrder(errs []error) error {
	marked := syntax.Errors(errors.Join(errs...))
	if len(marked) == 0 {
		return errors.Join(errs...)
	}
	slices.SortStableFunc(marked, func(a, b *syntax.Error) int { return a.Pos.Offset - b.Pos.Offset })
	errs = nil
	for _, e := range slices.CompactFunc(marked, func(a, b *syntax.Error) bool { return *a == *b }) {
		errs = append(errs, e)
	}
	return errors.Join(errs...)
}

func (q *query) refuse(at syntax.Pos, format string, args ...any) {
	q.errs = append(q.errs, syntax.Errorf(at, format, args...))
}

func (q *query) scope(resolve func(syntax.Expr) (expr.Compiled, bool, error)) expr.Scope {
	return expr.Scope{
		Resolve: resolve, Failed: q.failed, Functions: q.env.Functions, Builds: func() { q.builders++ },
		Interrupted: q.tasks.Check, Tasks: q.tasks, Memory: q.memory, Workspace: expr.NewWorkspace(q.env.Hold),
		Misread: q.failed, MisreadConstant: q.env.MisreadConstant,
	}
}

// compile records an error and continues, so that all errors are reported together. The type is then row.Unknown.
func (q *query) compile(e syntax.Expr, s expr.Scope) expr.Compiled {
	c, err := expr.Bind(e, s)
	if err != nil {
		q.errs = append(q.errs, err)
		return expr.Compiled{}
	}
	return c
}

func (q *query) condition(clause string, e syntax.Expr, s expr.Scope) *expr.Compiled {
	if e == nil {
		return nil
	}
	c := q.compile(e, s)
	if c.Type.Kind != row.Boolean && c.Type.Kind != row.Unknown {
		q.refuse(e.Position(), "%s takes a condition, and this is %s; compare it with something", clause, c.Type)
	}
	return &c
}

// readItems replaces stars by columns, and names the items.
func (q *query) readItems() error {
	for _, it := range q.Items {
		if it.Expr != nil {
			q.items = append(q.items, item{name: it.Alias.Text, expr: it.Expr, pos: it.Pos, aliased: it.Alias.Text != ""})
			continue
		}
		of := q.from
		if it.Of.Text != "" {
			r, err := q.from.named(it.Of)
			if err != nil {
				return err
			}
			of = from{r}
		}
		for _, r := range of {
			for column := range r.Columns {
				q.items = append(q.items, item{expr: r.ref(column, it.Pos), pos: it.Pos})
			}
		}
		if len(q.items) > source.MaxColumns {
			break
		}
	}
	q.shown = len(q.items)
	if q.shown > source.MaxColumns {
		return syntax.Errorf(q.Pos, "the result has more than %d columns", source.MaxColumns)
	}
	for i := range q.items {
		it := &q.items[i]
		it.text = q.from.canonical(it.expr)
		if !it.aliased {
			it.name = q.freeName(q.nameOf(it.expr))
		} else if slices.ContainsFunc(q.items[:i], func(other item) bool { return strings.EqualFold(other.name, it.name) }) {
			return syntax.Errorf(it.pos, "the result has a column %s already; give this one another name", syntax.QuoteName(it.name))
		}
	}
	return nil
}

// nameOf returns the name of an item without an alias, or "" if it has no natural name.
func (q *query) nameOf(e syntax.Expr) string {
	switch e := e.(type) {
	case *syntax.ColumnRef:
		r, column, err := q.from.lookup(e)
		if err != nil {
			return e.Name.Text
		}
		for _, other := range q.from {
			if other != r && other.column(syntax.Name{Text: r.names[column]}) >= 0 && q.twice(r.names[column]) {
				return r.name.Text + "_" + r.names[column]
			}
		}
		return r.names[column]
	case *syntax.Call:
		return strings.ToLower(e.Name.Text)
	case *syntax.Field:
		return e.Name.Text
	case *syntax.Cast:
		return q.nameOf(e.X)
	}
	return ""
}

// twice reports whether several items without an alias are columns with the same name.
func (q *query) twice(name string) bool {
	n := 0
	for _, it := range q.items {
		ref, ok := it.expr.(*syntax.ColumnRef)
		if ok && !it.aliased && strings.EqualFold(ref.Name.Text, name) {
			n++
		}
	}
	return n > 1
}

// freeName returns name, or name_2 and so on if that is taken. For "" it returns col_0, col_1 and so on.
func (q *query) freeName(name string) string {
	taken := map[string]bool{}
	for _, it := range q.items {
		taken[strings.ToLower(it.name)] = true
	}
	free, n := name, 2
	if name == "" {
		name, free, n = "col", "col_0", 1
	}
	for ; taken[strings.ToLower(free)]; n++ {
		free = fmt.Sprintf("%s_%d", name, n)
	}
	return free
}

// orItem returns the item that e refers to by alias or number, if e has no meaning of its own. Otherwise it returns e.
func (q *query) orItem(e syntax.Expr) syntax.Expr {
	switch e := e.(type) {
	case *syntax.ColumnRef:
		if _, _, err := q.from.lookup(e); err != nil && e.Of.Text == "" {
			for _, it := range q.Items {
				if it.Alias.Text != "" && e.Name.Matches(it.Alias.Text) {
					return it.Expr
				}
			}
		}
	case *syntax.Literal:
		if n := e.Value.Int(); e.Type.Kind == row.Int && n >= 1 && n <= int64(q.shown) && !aggregates(q.items[n-1].expr) {
			return q.items[n-1].expr
		}
	}
	return e
}

func (q *query) columns() []row.Column {
	columns := make([]row.Column, len(q.items))
	for i, it := range q.items {
		columns[i] = row.Column{Name: it.name, Type: q.outputs[i].Type}
	}
	return columns
}

// upsert reports whether the results are rows of a table.
func (q *query) upsert() bool { return q.grouping != nil || q.from[0].Table }

package legacy

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// defaultGrace is ksqlDB's default grace period.
	defaultGrace = 24 * time.Hour
	// maxOverlap bounds the number of hopping windows that contain a record.
	maxOverlap = 10_000
	// maxGroupedText bounds a query with aggregates, each of whose expressions is compared with those of GROUP BY.
	maxGroupedText = 256 << 10
)

// grouping is the GROUP BY of a query with its aggregates. There are three kinds of rows:
//
//	arguments  the columns that aggregates read; these go through the repartition topic
//	state      of all aggregates; this is stored
//	frame      the state, the values of the key, and the window's start and end; HAVING and SELECT read this
type grouping struct {
	q     *query
	by    []syntax.Expr
	texts []string // of by, canonical

	arguments, state layout

	// The results of the latest binding.
	keys       []expr.Compiled
	keyTypes   keyTypes
	columns    map[string]expr.Compiled  // the arguments, of a joined row
	aggregates map[string]expr.Aggregate // by their names in state
	having     *expr.Compiled
	beyond     bool // HAVING reads more of a frame than the state
}

// rowsOfGroup is the part of the state that counts the rows of a table in a group.
const rowsOfGroup = "$rows"

func aggregates(e syntax.Expr) (found bool) {
	if e != nil {
		syntax.Walk(e, func(e syntax.Expr) bool {
			call, ok := e.(*syntax.Call)
			found = found || ok && expr.IsAggregate(call.Name.Text)
			return !found
		})
	}
	return found
}

// newGrouping returns nil for a query without aggregates.
func newGrouping(q *query) (*grouping, error) {
	if len(q.GroupBy) == 0 && !aggregates(q.Having) && !slices.ContainsFunc(q.items, func(it item) bool { return aggregates(it.expr) }) {
		switch {
		case q.Having != nil:
			return nil, syntax.Errorf(q.Having.Position(), "HAVING is for aggregates; write WHERE, or add GROUP BY")
		case q.Window != nil:
			return nil, syntax.Errorf(q.Window.Pos, "WINDOW is for aggregates; add GROUP BY, or leave it out")
		case q.Emit == syntax.EmitFinal:
			return nil, syntax.Errorf(q.EmitPos, "EMIT FINAL is for aggregates with a WINDOW; write EMIT CHANGES")
		}
		return nil, nil
	}
	g := &grouping{q: q}
	for _, e := range q.GroupBy {
		e = q.orItem(e)
		if text := q.from.canonical(e); !slices.Contains(g.texts, text) {
			g.by, g.texts = append(g.by, e), append(g.texts, text)
		}
	}
	if len(g.by) == 0 {
		all := &syntax.Literal{Pos: q.Pos, Type: row.Of(row.Varchar), Value: row.FromText("all")}
		g.by, g.texts = []syntax.Expr{all}, []string{q.from.canonical(all)}
	}
	if q.from[0].Table {
		g.state.place(rowsOfGroup, 1)
	}
	return g, g.check()
}

func (g *grouping) check() error {
	q, w := g.q, g.q.Window
	switch {
	case len(q.Text) > maxGroupedText || len(g.by) > source.MaxColumns:
		return syntax.Errorf(q.Pos, "a query with aggregates has at most %d KiB and %d parts of GROUP BY", maxGroupedText>>10, source.MaxColumns)
	case q.PartitionBy != nil:
		return syntax.Errorf(q.PartitionBy.Position(), "the key of an aggregate is its group; leave PARTITION BY out")
	case w == nil && q.Emit == syntax.EmitFinal:
		return syntax.Errorf(q.EmitPos, "EMIT FINAL needs a WINDOW: no other result is ever final")
	case w == nil:
		return nil
	case q.from[0].Table:
		return syntax.Errorf(w.Pos, "WINDOW is for streams, and %s is a table", syntax.QuoteName(q.from[0].Name))
	case q.Emit == syntax.EmitFinal && w.Grace == nil:
		return syntax.Errorf(w.Pos, "EMIT FINAL gives a result when the grace is over; write GRACE PERIOD 10 SECONDS, say, into the WINDOW")
	case w.Advance > 0 && w.Size/w.Advance > maxOverlap:
		return syntax.Errorf(w.Pos, "each record would be in more than %d windows; write a longer ADVANCE BY", maxOverlap)
	case w.Retention != nil && *w.Retention-w.Size < graceOf(w.Grace):
		return syntax.Errorf(w.Pos, "RETENTION is at least SIZE and GRACE PERIOD together; the latter is %v", graceOf(w.Grace))
	}
	if err := g.windows().Check(); err != nil {
		return syntax.Errorf(w.Pos, "%v", err)
	}
	return nil
}

func graceOf(written *time.Duration) time.Duration {
	if written == nil {
		return defaultGrace
	}
	return *written
}

func (g *grouping) windows() topology.Windows {
	written := g.q.Window
	w := topology.Tumbling(written.Size)
	if written.Advance > 0 {
		w = topology.Hopping(written.Size, written.Advance)
	}
	if w = w.Grace(graceOf(written.Grace)); written.Retention != nil {
		w = w.Retention(*written.Retention)
	}
	return w
}

func (g *grouping) settle() {
	g.arguments.settle()
	g.state.settle()
}

// bind binds GROUP BY and HAVING, and returns the scope of a frame.
func (g *grouping) bind() expr.Scope {
	g.keys, g.keyTypes, g.columns, g.aggregates = nil, nil, map[string]expr.Compiled{}, map[string]expr.Aggregate{}
	for _, e := range g.by {
		c := g.q.compile(e, g.q.scope(g.q.from.resolver(0)))
		g.keys, g.keyTypes = append(g.keys, c), append(g.keyTypes, c.Type)
	}
	g.beyond = false
	g.having = g.q.condition("HAVING", g.q.Having, g.q.scope(func(e syntax.Expr) (expr.Compiled, bool, error) {
		if ref, ok := e.(*syntax.ColumnRef); ok {
			if named := g.q.orItem(ref); named != e {
				c, err := expr.Bind(named, g.q.scope(g.inFrame))
				g.beyond = true
				return c, err == nil, err
			}
		}
		c, ok, err := g.inFrame(e)
		g.beyond = g.beyond || ok && !aggregates(e)
		return c, ok, err
	}))
	return g.q.scope(g.inFrame)
}

// inFrame resolves the expressions that a frame holds.
func (g *grouping) inFrame(e syntax.Expr) (expr.Compiled, bool, error) {
	if _, constant := e.(*syntax.Literal); constant {
		return expr.Compiled{}, false, nil
	}
	text := g.q.from.canonical(e)
	if at := slices.Index(g.texts, text); at >= 0 {
		return expr.Column(g.state.width+at, g.keyTypes[at]), true, nil
	}
	switch e := e.(type) {
	case *syntax.Call:
		if expr.IsAggregate(e.Name.Text) {
			c, err := g.aggregate(e, text)
			return c, err == nil, err
		}
	case *syntax.ColumnRef:
		bound := slices.IndexFunc([]string{source.WindowStart, source.WindowEnd}, e.Name.Matches)
		if bound >= 0 && g.q.Window != nil {
			return expr.Column(g.state.width+len(g.by)+bound, row.Of(row.BigInt)), true, nil
		}
		if _, _, err := g.q.from.lookup(e); err != nil {
			return expr.Compiled{}, false, err
		}
		return expr.Compiled{}, false, syntax.Errorf(e.Pos,
			"%[1]s differs within a group; add it to GROUP BY, or write LATEST_BY_OFFSET(%[1]s)", syntax.QuoteName(e.Name.Text))
	}
	return expr.Compiled{}, false, nil
}

func (g *grouping) aggregate(call *syntax.Call, text string) (expr.Compiled, error) {
	a, ok := g.aggregates[text]
	if !ok {
		var err error
		scope := g.q.scope(g.inArguments)
		if g.mixesPartitions() {
			scope.Origin = g.origin
		}
		if a, err = expr.BindAggregate(call, scope); err != nil {
			return expr.Compiled{}, err
		}
		if g.q.from[0].Table && a.Remove == nil {
			return expr.Compiled{}, syntax.Errorf(call.Pos,
				"%s cannot take back a row of a table that changes; COUNT, SUM, AVG and COLLECT_LIST can", call.Name.Text)
		}
		g.aggregates[text] = a
	}
	from := g.state.place(text, a.Width)
	return expr.Compiled{Type: a.Type, Eval: func(r row.Row) row.Value { return a.Result(r[from : from+a.Width]) }}, nil
}

// mixesPartitions reports whether the rows of a group may come from several partitions of a stream, and are distinguished by
// them.
func (g *grouping) mixesPartitions() bool {
	q, first := g.q, g.q.from[0]
	return q.revision > 0 && !first.Table && (len(q.Joins) > 0 || len(g.texts) > 1 || !slices.Contains(first.ownKey(), g.texts[0]))
}

// origin adds the partition, the offset and the time of each record to the arguments.
func (g *grouping) origin() expr.Origin {
	first := g.q.from[0]
	read := func(name string) expr.Compiled {
		column := len(first.Columns) + slices.Index(first.names[len(first.Columns):], name)
		text, t := first.canonical(column), first.all[column].Type
		g.columns[text] = expr.Column(first.used.place(first.part(column), 1), t)
		return expr.Column(g.arguments.place(text, 1), t)
	}
	return expr.Origin{Partition: read(source.RowPartition), Offset: read(source.RowOffset), Time: read(source.RowTime)}
}

func (g *grouping) inArguments(e syntax.Expr) (expr.Compiled, bool, error) {
	c, ok, err := g.q.from.resolver(0)(e)
	if !ok {
		return c, false, err
	}
	text := g.q.from.canonical(e)
	g.columns[text] = c
	return expr.Column(g.arguments.place(text, 1), c.Type), true, nil
}

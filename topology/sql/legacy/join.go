package legacy

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// join is a JOIN whose ON is bound. Its left side is everything before it.
type join struct {
	*syntax.Join
	left, right side
	keyType     row.Type
	// keyedBy holds the canonical expressions that equal the key in every result.
	keyedBy []string
}

// side is one side of an ON.
type side struct {
	expr syntax.Expr
	text string        // canonical
	key  expr.Compiled // of the join's keyType, over the rows of that side
	same bool          // it had that type already
}

func (q *query) bindJoin(i int) join {
	j, right := join{Join: &q.Joins[i]}, q.from[i+1]
	before := len(q.errs)
	q.checkJoin(j.Join, right)
	on, ok := j.On.(*syntax.Binary)
	if !ok || on.Op != "=" {
		q.refuse(j.On.Position(), "ON takes one equation, as a.x = b.y; further conditions go into WHERE")
		return j
	}
	visible := q.from[:i+2]
	if q.compile(on, q.scope(visible.resolver(0))); len(q.errs) > before {
		return j
	}
	x, y := on.X, on.Y
	if own, _ := visible.uses(x, right); own {
		x, y = y, x
	}
	xOwn, xOthers := visible.uses(x, right)
	if yOwn, yOthers := visible.uses(y, right); xOwn || !xOthers || !yOwn || yOthers {
		q.refuse(on.Pos, "one side of ON takes columns of %s, and the other those of what stands before it",
			syntax.QuoteName(right.name.Text))
		return j
	}
	l, r := q.compile(x, q.scope(visible.resolver(0))), q.compile(y, q.scope(visible.resolver(right.offset)))
	if j.keyType, ok = expr.Common(l.Type, r.Type); !ok {
		q.refuse(on.Pos, "ON compares %s with %s; CAST one of them", l.Type, r.Type)
		return j
	}
	j.left, j.right = newSide(x, visible, l, j.keyType), newSide(y, visible, r, j.keyType)
	if j.Kind != syntax.FullJoin && j.left.same {
		j.keyedBy = append(j.keyedBy, j.left.text)
		if i > 0 && slices.Contains(q.joins[i-1].keyedBy, j.left.text) {
			j.keyedBy = append(j.keyedBy, q.joins[i-1].keyedBy...)
		}
	}
	if j.Kind == syntax.InnerJoin && j.right.same {
		j.keyedBy = append(j.keyedBy, j.right.text)
	}
	q.checkTableKeys(i, j)
	return j
}

func newSide(e syntax.Expr, f from, c expr.Compiled, to row.Type) side {
	wide, _ := expr.Widen(c, to)
	return side{expr: e, text: f.canonical(e), key: wide, same: c.Type.Equal(to)}
}

// uses reports whether e names columns of r, and of others.
func (f from) uses(e syntax.Expr, r *relation) (own, others bool) {
	syntax.Walk(e, func(e syntax.Expr) bool {
		if ref, ok := e.(*syntax.ColumnRef); ok {
			if found, _, err := f.lookup(ref); err == nil {
				own, others = own || found == r, others || found != r
			}
		}
		return true
	})
	return own, others
}

func (q *query) checkJoin(j *syntax.Join, right *relation) {
	switch leftTable := q.from[0].Table; {
	case leftTable && !right.Table:
		q.refuse(j.Pos, "a table cannot be joined with a stream; name the stream first")
	case right.WindowMs > 0 || q.from[0].WindowMs > 0:
		q.refuse(j.Pos, "a join of a table with windows is not there yet")
	case j.Kind == syntax.FullJoin && !leftTable:
		q.refuse(j.Pos, "FULL JOIN of a stream is not there yet; there are JOIN and LEFT JOIN")
	case right.Table && j.Within != nil:
		q.refuse(j.Pos, "WITHIN is for two streams, and %s is a table; leave it out", syntax.QuoteName(right.Name))
	case !right.Table && j.Within == nil:
		q.refuse(j.Pos, "a join of two streams says how far apart records may be; write WITHIN 1 HOUR, say, before ON")
	case !right.Table && j.Kind == syntax.LeftJoin && j.Grace == nil:
		q.refuse(j.Pos, "a record without a partner comes when the grace is over; write GRACE PERIOD 1 MINUTE, say, after WITHIN")
	}
}

// checkTableKeys rejects a table that is not joined on its key, since it has no other index.
func (q *query) checkTableKeys(i int, j join) {
	const why = "a table is joined by its key, and this is not the key of %s; foreign-key joins are not there yet"
	if right := q.from[i+1]; right.Table && !slices.Equal(right.keyedBy(), []string{j.right.text}) {
		q.refuse(j.right.expr.Position(), why, syntax.QuoteName(right.Name))
	}
	if !q.from[0].Table {
		return
	}
	keyedBy := q.from[0].keyedBy()
	if i > 0 {
		keyedBy = q.joins[i-1].keyedBy
	}
	switch {
	case !slices.Contains(keyedBy, j.left.text):
		q.refuse(j.left.expr.Position(), why, "what stands before the join")
	case !j.left.same || !j.right.same:
		q.refuse(j.On.Position(), "the keys of two tables that are joined need the same type")
	}
}

// keyedBy returns the relation's single key column in canonical form, or nothing if it has none or several.
func (r *relation) keyedBy() []string {
	if places := r.KeyColumns(); len(places) == 1 && r.WindowMs == 0 {
		return []string{r.canonical(places[0])}
	}
	return nil
}

// ownKey is keyedBy for a stream. A stream's key column may come from the value of a record without a key, so only a column that
// is in the key alone is known to match the partitioning.
func (r *relation) ownKey() []string {
	if r.plainKey() && r.Columns[r.KeyColumns()[0]].OnlyInKey {
		return r.keyedBy()
	}
	return nil
}

var joinClauses = map[syntax.JoinKind]string{syntax.InnerJoin: "INNER JOIN ", syntax.LeftJoin: "LEFT JOIN ", syntax.FullJoin: "FULL JOIN "}

// join adds the nodes of a join.
func (p *planner) join(left flow, i int) (flow, error) {
	j, r := p.joins[i], p.from[i+1]
	name, leftWidth, width := fmt.Sprintf("join-%d", i+1), r.offset, r.offset+r.used.width
	p.note(name, j.Kind, j.left.text, j.right.text, j.keyType, leftWidth, width)
	both := func(l, r row.Row) row.Row {
		joined := make(row.Row, width)
		copy(joined, l)
		copy(joined[leftWidth:], r)
		return joined
	}
	either := func(l, r row.Row, _ bool) row.Row { return both(l, r) }
	out := flow{keyedBy: j.keyedBy, keyTypes: keyTypes{j.keyType}, partitions: left.partitions, spread: left.spread}
	if !r.Table {
		return p.joinStreams(left, out, i, either)
	}
	if !p.from[0].Table {
		out.partitions = r.Partitions
	}
	right, err := p.table(r, out.keyTypes, out.partitions, false)
	if err != nil {
		return out, err
	}
	p.at(j.Pos, joinClauses[j.Kind]+r.Name)
	switch {
	case !p.from[0].Table && j.Kind == syntax.LeftJoin:
		out.stream = topology.LeftJoinTable(p.keyed(left, j.left, name+"-left", &out), right.table, either, topology.TableFirst())
	case !p.from[0].Table:
		out.stream = topology.JoinTable(p.keyed(left, j.left, name+"-left", &out), right.table, both, topology.TableFirst())
	case j.Kind == syntax.FullJoin:
		out.table = topology.OuterJoinTables(left.table, right.table, func(l, r topology.Opt[row.Row]) row.Row {
			return both(l.Value, r.Value)
		})
	case j.Kind == syntax.LeftJoin:
		out.table = topology.LeftJoinTables(left.table, right.table, either)
	default:
		out.table = topology.JoinTables(left.table, right.table, both)
	}
	if !p.from[0].Table {
		out.stream = out.stream.WithSerdes(keys, source.Packed(width))
	}
	return out, nil
}

func (p *planner) joinStreams(left, out flow, i int, either func(l, r row.Row, ok bool) row.Row) (flow, error) {
	j, r, name := p.joins[i], p.from[i+1], fmt.Sprintf("join-%d", i+1)
	right, err := p.stream(r)
	if err != nil {
		return out, err
	}
	if p.at(j.Pos, joinClauses[j.Kind]+r.Name); !left.has(j.left) && right.has(j.right) {
		out.partitions = right.partitions
	}
	window := topology.Within(*j.Within).Grace(graceOf(j.Grace))
	p.note(*j.Within, graceOf(j.Grace))
	l, rs := p.keyed(left, j.left, name+"-left", &out), p.keyed(right, j.right, name+"-right", &out)
	if j.Kind == syntax.LeftJoin {
		out.stream = topology.LeftJoinStream(l, rs, window, name, either)
	} else {
		out.stream = topology.JoinStream(l, rs, window, name, func(l, r row.Row) row.Row { return either(l, r, true) })
	}
	out.stream = out.stream.WithSerdes(keys, source.Packed(r.offset+r.used.width))
	return out, nil
}

// has reports whether the records of a stream are keyed by a side of a join.
func (f flow) has(s side) bool { return s.same && slices.Contains(f.keyedBy, s.text) }

// keyed returns a stream with the keys and the partitioning that a join needs.
func (p *planner) keyed(f flow, s side, name string, out *flow) stream {
	if f.has(s) && f.partitions == out.partitions && !f.foreign {
		return f.stream
	}
	out.spread = true
	return p.spread(topology.SelectKey(f.stream, keys, p.keyOf(out.keyTypes, []expr.Compiled{s.key})), name, out.partitions)
}

// keyOf returns the function that builds the key of a row.
func (q *query) keyOf(types keyTypes, parts []expr.Compiled) func(key, row.Row) key {
	return func(_ key, r row.Row) key {
		var room [4]row.Value
		values := room[:0]
		r = q.meter(r)
		for i := range parts {
			values = append(values, parts[i].Eval(r))
		}
		return types.Encode(values)
	}
}

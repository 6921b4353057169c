package rel

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Properties are derived from the leaves up, once for each node. A table's Scan has its primary key, and a stream's the
// partition and the offset, if it reads those columns. Each operator keeps, extends or loses the keys of its input:
//
//	Aggregate COUNT(*) by c.id, c.name         c.id, since it determines the name
//	  Join inner on o.customer = c.id          o.id, since an order has at most one customer
//	    Scan orders o: id, customer            id
//	    Scan customers c: id, name             id
//
// A pair of one key from each side is a key of a join too. It is left out here, because it includes the shorter key o.id.
//
// Special cases:
//   - Only a join's Keys count, so a plan has more known keys after package rewrite has found those.
//   - A side's key is none on its own if the join pads that side, since two padded rows agree in it. A full join has no
//     key at all.
//   - An operator that repeats rows needs a further column: the ordinality of an Unnest, or a bound of a hopping window.
//   - A Union has no key, since its inputs may have equal rows.
//
// A node is append-only if its inputs are and it never takes a row back; appendOnly has the reason for each operator.

// maxKeys bounds the keys that are kept for a node, since those of a join's inputs multiply.
const maxKeys = 8

// Properties is what is known about the rows of a node. What is not listed may still hold.
type Properties struct {
	// Keys are sorted sets of columns in which no two rows agree, with NULL equal to NULL; the shortest first. An empty key means at
	// most one row.
	Keys [][]int
	// AppendOnly means that no row is ever changed or retracted.
	AppendOnly bool
}

// Unique reports whether the columns include a key.
func (p Properties) Unique(columns []int) bool {
	return slices.ContainsFunc(p.Keys, func(key []int) bool {
		return !slices.ContainsFunc(key, func(c int) bool { return !slices.Contains(columns, c) })
	})
}

// PropertiesOf derives the properties of n from those of all nodes below it.
func PropertiesOf(n *Node) Properties { return derivation{}.of(n) }

// derivation has the properties of the nodes that were visited.
type derivation map[*Node]Properties

func (d derivation) of(n *Node) Properties {
	p, known := d[n]
	if known {
		return p
	}
	keys := mapped(d.keys(n), func(key []int) []int { return slices.Compact(slices.Sorted(slices.Values(key))) })
	slices.SortStableFunc(keys, func(a, b []int) int { return len(a) - len(b) })
	for _, key := range keys {
		if len(p.Keys) < maxKeys && !p.Unique(key) { // one that includes a shorter key says nothing new
			p.Keys = append(p.Keys, key)
		}
	}
	p.AppendOnly = d.appendOnly(n)
	d[n] = p
	return p
}

func (d derivation) appendOnly(n *Node) bool {
	inputChanges := slices.ContainsFunc(n.Inputs, func(input *Node) bool { return !d.of(input).AppendOnly })
	readsAppendOnly := !inputChanges && Subplans(n) == nil // a subquery's value may change for a row that was returned
	switch op := n.Op.(type) {
	case *Scan:
		return !op.Source.Table
	case *Values, *Project, *Unnest, *Union, *Sort:
		return readsAppendOnly
	case *Filter: // a row may expire
		return readsAppendOnly && !expr.Scope{Dialect: syntax.Postgres}.ReadsClock(op.Condition)
	case *Window: // a new row may extend or merge sessions
		return readsAppendOnly && !op.Session
	case *Aggregate: // a further row changes a group's results, but not the group itself
		return readsAppendOnly && len(op.Calls) == 0
	case *Join:
		if op.Lookup || op.AsOf != nil { // each left row is joined with one state of the table
			return d.of(n.Inputs[0]).AppendOnly
		}
		return readsAppendOnly && (op.Kind == Inner || op.Kind == Semi) // the others retract a row when its first match arrives
	}
	return false
}

// keys returns keys of n in any order, which may include each other.
func (d derivation) keys(n *Node) [][]int {
	var input [][]int
	if len(n.Inputs) > 0 {
		input = slices.Clip(d.of(n.Inputs[0]).Keys)
	}
	last := len(n.Columns) - 1
	switch op := n.Op.(type) {
	case *Scan:
		return keysAmong(sourceKeys(op.Source), op.Fields)
	case *Values:
		if len(op.Rows)+len(op.Exprs) <= 1 {
			return [][]int{nil}
		}
	case *Project:
		return keysAmong(input, op.sources())
	case *Filter, *Sort, *Limit, *Over:
		return input
	case *Unnest:
		if op.Ordinality {
			return product(input, [][]int{{last}})
		}
	case *Window:
		overlaps := !op.Session && op.AdvanceMs != 0 && op.AdvanceMs < op.SizeMs
		if !overlaps {
			return input
		}
		return product(input, [][]int{{last - 1}, {last}})
	case *Aggregate: // the groups are a key, and so is a key of the input that is among them
		return keysAmong(append(input, d.reduced(n.Inputs[0], op.GroupBy)), op.GroupBy)
	case *Rank:
		if op.Function == "ROW_NUMBER" && op.Limit <= 1 {
			return append([][]int{op.PartitionBy}, input...) // RANK and DENSE_RANK would keep tied rows
		}
		if op.Function == "ROW_NUMBER" && op.Numbered {
			return append(input, append([]int{last}, op.PartitionBy...))
		}
		return input
	case *Join:
		return d.joinKeys(n, op)
	}
	return nil
}

// maxReduced bounds the columns that reduced examines, which takes quadratic time.
const maxReduced = 64

// reduced drops the columns that the others determine, as a customer's id determines the name.
func (d derivation) reduced(n *Node, columns []int) []int {
	for i := len(columns) - 1; i >= 0 && len(columns) <= maxReduced; i-- {
		if others := slices.Concat(columns[:i], columns[i+1:]); d.determines(n, others, columns[i]) {
			columns = others
		}
	}
	return columns
}

// determines reports whether rows that agree in the given columns also agree in another. Indexes outside n's columns are ignored.
func (d derivation) determines(n *Node, given []int, column int) bool {
	if d.of(n).Unique(given) {
		return true
	}
	switch op := n.Op.(type) {
	case *Filter:
		return d.determines(n.Inputs[0], given, column)
	case *Project:
		from := op.sources()
		given = slices.DeleteFunc(slices.Clone(given), func(c int) bool { return c < 0 || c >= len(from) })
		return from[column] >= 0 && d.determines(n.Inputs[0], mapped(given, func(c int) int { return from[c] }), from[column])
	case *Join:
		// A side that is padded with NULL, or read in several versions, can have two rows for a key.
		width := len(n.Inputs[0].Columns)
		if column < width {
			padsLeft := op.Kind == Right || op.Kind == Full
			return !padsLeft && d.determines(n.Inputs[0], given, column)
		}
		padsRight := op.Kind == Left || op.Kind == Full
		hasOneVersion := !op.Lookup && op.AsOf == nil && op.Lateral == nil
		return hasOneVersion && !padsRight && d.determines(n.Inputs[1], mapped(given, func(c int) int { return c - width }), column-width)
	}
	return false
}

// sources returns for each output the input column that it copies, or -1.
func (p *Project) sources() []int {
	from := slices.Repeat([]int{-1}, len(p.Exprs))
	for i, e := range p.Exprs {
		if r, ok := e.(*Ref); ok {
			from[i] = r.Column
		}
	}
	return from
}

// sourceKeys returns the key of a source, as indexes of its Fields.
func sourceKeys(s source.Source) [][]int {
	pseudocolumns := s.Fields()[len(s.Columns):]
	field := func(name string) int {
		return len(s.Columns) + slices.IndexFunc(pseudocolumns, func(c row.Column) bool { return c.Name == name })
	}
	switch key := s.KeyColumns(); {
	case !s.Table: // a stream's key columns may repeat
		return [][]int{{field(source.RowPartition), field(source.RowOffset)}}
	case s.Session:
		return [][]int{append(key, field(source.WindowStart), field(source.WindowEnd))}
	case s.WindowMs > 0:
		return [][]int{append(key, field(source.WindowStart))}
	default:
		return [][]int{key}
	}
}

func (d derivation) joinKeys(n *Node, j *Join) [][]int {
	left := d.of(n.Inputs[0])
	right := d.of(n.Inputs[1])
	width := len(n.Inputs[0].Columns)
	if j.Kind == Semi || j.Kind == Anti {
		return left.Keys
	}
	if j.Kind == Full { // an unmatched row of each side may have only NULLs in its key
		return nil
	}
	var leftColumns, rightColumns []int
	for _, k := range j.Keys {
		leftColumns = append(leftColumns, k.Left)
		rightColumns = append(rightColumns, k.Right)
	}
	rightKeys := mapped(right.Keys, func(key []int) []int { return mapped(key, func(c int) int { return width + c }) })
	keys := product(left.Keys, rightKeys)
	if j.Kind != Right && right.Unique(rightColumns) {
		keys = append(keys, left.Keys...)
	}
	// A lateral input's keys hold only among the rows for one left row.
	if rightKeysHold := j.Kind != Left && j.Lateral == nil; rightKeysHold && left.Unique(leftColumns) {
		keys = append(keys, rightKeys...)
	}
	return keys
}

// keysAmong returns the keys whose columns are all selected, as positions in the selection.
func keysAmong(keys [][]int, selected []int) (kept [][]int) {
	for _, key := range keys {
		if key = mapped(key, func(c int) int { return slices.Index(selected, c) }); !slices.Contains(key, -1) {
			kept = append(kept, key)
		}
	}
	return kept
}

// product joins each key of left with each of right.
func product(left, right [][]int) (keys [][]int) {
	for _, l := range left {
		for _, r := range right {
			keys = append(keys, slices.Concat(l, r))
		}
	}
	return keys
}

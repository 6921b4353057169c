package rel

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxIndent keeps the text of a deep plan linear in its size.
const maxIndent = 60

// Explain formats a plan for people: a line for each operator, above its indented subqueries and inputs.
func Explain(p *Plan) string { return ExplainScans(p, func(_, _ *Node) string { return "" }) }

// ExplainScans is Explain with a suffix for the line of each Scan. parent is nil for the root of the plan or of a subquery.
func ExplainScans(p *Plan, suffix func(parent, scan *Node) string) string {
	x := explainer{lineOf: map[*Node]int{}, suffix: suffix}
	x.tree(nil, p.Root, 0)
	return strings.Join(x.lines, "\n")
}

type explainer struct {
	lines  []string
	lineOf map[*Node]int
	suffix func(parent, scan *Node) string
}

func (x *explainer) tree(parent, n *Node, depth int) {
	indent := strings.Repeat("  ", min(depth, maxIndent))
	if line, shared := x.lineOf[n]; shared && len(n.Inputs) > 0 {
		x.lines = append(x.lines, fmt.Sprintf("%sSame as line %d", indent, line))
		return
	}
	d := description{node: n, names: inputNames(n), subplans: Subplans(n)}
	x.lines = append(x.lines, indent+strings.TrimSpace(d.operator()))
	if _, ok := n.Op.(*Scan); ok {
		x.lines[len(x.lines)-1] += x.suffix(parent, n)
	}
	x.lineOf[n] = len(x.lines)
	for i, s := range d.subplans {
		x.lines = append(x.lines, fmt.Sprintf("%s  Subquery %d, %s", indent, i+1, s.Kind))
		x.tree(nil, s.Root, depth+2)
	}
	for _, input := range n.Inputs {
		x.tree(n, input, depth+1)
	}
}

// inputNames names the columns that n reads. Those without a distinct name get their position.
func inputNames(n *Node) (names []string) {
	for side, input := range n.Inputs {
		prefix, uses := "", map[string]int{}
		if _, ok := n.Op.(*Join); ok {
			prefix = []string{"left.", "right."}[side]
		}
		for _, c := range input.Columns {
			uses[c.Name]++
		}
		for i, c := range input.Columns {
			name := prefix + shownName(c)
			if uses[c.Name] > 1 || name == prefix {
				name += "#" + strconv.Itoa(i+1)
			}
			names = append(names, name)
		}
	}
	return names
}

func shownName(c row.Column) string {
	if c.Name == "" || c.Name == "?column?" {
		return ""
	}
	return syntax.QuoteName(c.Name)
}

// description formats one node.
type description struct {
	node     *Node
	names    []string
	subplans []*Subplan
}

func (d description) operator() string {
	switch op := d.node.Op.(type) {
	case *Scan:
		return "Scan " + syntax.QuoteName(op.Source.Name) + listed(": ", d.node.Columns, shownName)
	case *Values:
		return fmt.Sprintf("Values (%d)", len(op.Rows)+len(op.Exprs)) + listed(": ", d.node.Columns, shownName)
	case *Project:
		return "Project " + d.results()
	case *Filter:
		return "Filter " + d.expr(op.Condition)
	case *Unnest:
		return "Unnest" + listed(" ", Expressions(d.node), d.expr) + when(op.Ordinality, " with ordinality") + when(op.Outer, ", outer")
	case *Recursive:
		return fmt.Sprintf("Recursive %d", op.ID) + when(op.Distinct, ", distinct")
	case *WorkingTable:
		return fmt.Sprintf("Working table %d", op.ID)
	case *Window:
		return d.window(op)
	case *Aggregate:
		return strings.TrimSpace("Aggregate "+d.results()) + listed(" by ", op.GroupBy, d.column)
	case *Join:
		return d.join(op)
	case *Rank:
		return fmt.Sprintf("Rank %s %d to %d", op.Function, op.Offset+1, op.Offset+op.Limit) + d.partitions(op.PartitionBy, op.OrderBy)
	case *Over:
		return "Over " + d.results() + d.partitions(op.PartitionBy, op.OrderBy)
	case *Sort:
		return "Sort" + listed(" ", op.OrderBy, d.sortKey)
	case *Limit:
		return "Limit " + cmp.Or(d.expr(op.Count), "all") + when(op.Offset != nil, " offset "+d.expr(op.Offset))
	}
	return "Union all"
}

func (d description) window(w *Window) string {
	text := "Tumbling window of " + duration(w.SizeMs)
	if w.Session {
		text = "Session window with gap " + duration(w.SizeMs)
	} else if w.AdvanceMs != 0 && w.AdvanceMs != w.SizeMs {
		text = "Hopping window of " + duration(w.SizeMs) + " every " + duration(w.AdvanceMs)
	}
	return text + when(w.OffsetMs != 0, " offset "+duration(w.OffsetMs)) + " on " + d.column(w.Time) + d.partitions(w.PartitionBy, nil)
}

func (d description) join(j *Join) string {
	right := d.names[len(d.node.Inputs[0].Columns):]
	text := "Join " + string(j.Kind) + when(j.Lookup, " lookup") + listed(" lateral ", j.Lateral, d.expr)
	if j.AsOf != nil {
		text += " as of " + d.column(*j.AsOf)
	}
	text += listed(" on ", j.Keys, func(k JoinKey) string {
		return d.column(k.Left) + cmp.Or(when(k.NullEqual, " IS NOT DISTINCT FROM "), " = ") + right[k.Right]
	})
	if b := j.Bounds; b != nil {
		text += fmt.Sprintf(" with %s - %s from %s to %s", right[b.Right], d.column(b.Left), duration(b.LowMs), duration(b.HighMs))
	}
	return text + when(j.Condition != nil, " where "+d.expr(j.Condition))
}

// results lists the expressions that compute the node's last columns.
func (d description) results() string {
	all := Expressions(d.node)
	texts := make([]string, len(all))
	for i, c := range d.node.Columns[len(d.node.Columns)-len(all):] {
		text, name := d.expr(all[i]), shownName(c)
		texts[i] = text + when(name != "" && name != text, " AS "+name)
	}
	return strings.Join(texts, ", ")
}

func (d description) partitions(by []int, order []SortKey) string {
	return listed(" partition by ", by, d.column) + listed(" order by ", order, d.sortKey)
}

func (d description) column(i int) string { return d.names[i] }

func (d description) sortKey(k SortKey) string {
	return d.column(k.Column) + when(k.Descending, " DESC") +
		when(k.NullsFirst && !k.Descending, " NULLS FIRST") + when(!k.NullsFirst && k.Descending, " NULLS LAST")
}

func (d description) expr(e syntax.Expr) string {
	named := syntax.Rewrite(e, func(e syntax.Expr) syntax.Expr {
		var text string
		switch e := e.(type) {
		case *Ref:
			text = d.column(e.Column)
		case *Outer:
			text = fmt.Sprintf("outer#%d", e.Arg+1)
		case *Subplan:
			text = fmt.Sprintf("subquery#%d(%s)", 1+slices.Index(d.subplans, e), listed("", e.Args, d.expr))
		case *syntax.Literal:
			if e.Type.Kind != row.BigInt {
				return nil
			}
			text = string(row.AppendText(nil, e.Type, e.Value)) // Text writes a small one as an interval
		default:
			return nil
		}
		return &syntax.ColumnRef{Name: syntax.Name{Text: text}}
	})
	return syntax.Text(named, func(c *syntax.ColumnRef) string { return c.Name.Text })
}

func duration(ms int64) string {
	if d := time.Duration(ms) * time.Millisecond; d.Milliseconds() == ms {
		return d.String()
	}
	return fmt.Sprintf("%dms", ms)
}

// listed joins the texts of a list with commas after a prefix. An empty list gives "".
func listed[T any](prefix string, all []T, text func(T) string) string {
	var b strings.Builder
	for _, entry := range all {
		b.WriteString(prefix + text(entry))
		prefix = ", "
	}
	return b.String()
}

func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

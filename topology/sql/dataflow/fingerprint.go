package dataflow

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// lineage identifies what a node computes, apart from names and positions in the statement. Its strings are digests.
type lineage struct {
	columns []string
	rows    string // which rows there are
}

// note adds to Plan.State. Facts are printed with fmt, so they must not contain pointers.
func (l *lowering) note(facts ...any) { l.notes = append(l.notes, fmt.Sprintln(facts...)) }

// digest hashes the JSON of plain values.
func digest(facts ...any) string {
	text, _ := json.Marshal(facts) // strings, numbers and structs of them always have one
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// canonicalText identifies an expression over columns with the given lineage.
func canonicalText(e syntax.Expr, columns []string) string {
	var types []string // the text of a literal does not tell its type
	text := syntax.Text(syntax.Rewrite(e, func(e syntax.Expr) syntax.Expr {
		switch e := e.(type) {
		case *rel.Ref:
			return &syntax.ColumnRef{Name: syntax.Name{Text: columns[e.Column]}}
		case *syntax.Literal:
			types = append(types, e.Type.String())
		}
		return nil
	}), func(c *syntax.ColumnRef) string { return c.Name.Text })
	if _, plain := e.(*rel.Ref); plain {
		return text
	}
	return digest([]byte(text), types)
}

func (l *lowering) lineage(n *rel.Node) lineage {
	if known, ok := l.lineages[n]; ok {
		return known
	}
	var in lineage
	for i, input := range n.Inputs {
		from := l.lineage(input)
		if i == 0 {
			in = lineage{slices.Clone(from.columns), from.rows}
			continue
		}
		in.rows = digest(in.rows, from.rows)
		for _, c := range from.columns { // a self-join has each column twice
			in.columns = append(in.columns, digest(in.rows, c))
		}
	}
	var exprs []string
	for _, e := range rel.Expressions(n) {
		exprs = append(exprs, canonicalText(e, in.columns))
	}
	l.lineages[n] = l.derive(n, in, exprs)
	return l.lineages[n]
}

// derive computes a node's lineage from that of its inputs, side by side, and of its expressions.
func (l *lowering) derive(n *rel.Node, in lineage, exprs []string) lineage {
	switch op := n.Op.(type) {
	case *rel.Scan:
		s := op.Source
		out := lineage{rows: digest(s.Topic, s.Table)}
		fields := l.inputs[s.Topic].canonical(op.Fields)
		for i, field := range pick(s.Fields(), fields) {
			out.columns = append(out.columns, digest(field, fields[i] < len(s.Columns)))
		}
		return out
	case *rel.Project:
		return lineage{exprs, in.rows}
	case *rel.Sort:
		return in
	case *rel.Filter:
		if l.ksql && l.flows[n].appendOnly { // its new condition applies to later records only
			return in
		}
	case *rel.Aggregate:
		groups := pick(in.columns, op.GroupBy)
		return lineage{append(groups, exprs...), digest(in.rows, groups, op.KSQL)}
	}
	out := lineage{in.columns[:min(len(in.columns), len(n.Columns))], digest(in.rows, exprs, parametersOf(n, in.columns))}
	for i := len(out.columns); i < len(n.Columns); i++ {
		out.columns = append(out.columns, digest(out.rows, len(n.Columns)-i))
	}
	return out
}

// parametersOf lists what defines an operator apart from its expressions.
func parametersOf(n *rel.Node, in []string) []any {
	switch op := n.Op.(type) {
	case *rel.Values:
		return []any{"values", fmt.Sprintf("%#v", op.Rows), len(op.Exprs)}
	case *rel.Unnest:
		return []any{"unnest", op.Ordinality, op.Outer}
	case *rel.Window:
		return []any{"window", in[op.Time], op.SizeMs, op.AdvanceMs, op.OffsetMs, op.Session, op.EndsAtLastRow, pick(in, op.PartitionBy),
			op.GraceMs, op.RetentionMs}
	case *rel.Join:
		plain := rel.MapColumns(n, []*rel.Node{{}, {}}, func(int) int { return 0 }).Op.(*rel.Join) // without the positions of columns
		return []any{op.Kind, pick(in, rel.ColumnsRead(n)), plain.Keys, plain.Bounds, op.Lookup, plain.AsOf}
	case *rel.Rank:
		return []any{op.Function, in, op.PartitionBy, op.OrderBy, op.Offset, op.Limit}
	case *rel.Over:
		return []any{"over", in, op.PartitionBy, op.OrderBy}
	case *rel.Union:
		return []any{"union", in}
	}
	return nil
}

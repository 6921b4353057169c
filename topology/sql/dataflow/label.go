package dataflow

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// at gives the following nodes of the topology the position and the SQL name of a plan's node.
func (l *lowering) at(n *rel.Node) {
	l.b.Place("statement", n.Pos.Line)
	l.setLabel(labelOf(n))
}

// atResult is at for the nodes that write or send the result.
func (l *lowering) atResult() {
	l.b.Place("statement", l.query.Plan.Root.Pos.Line)
	if l.transient {
		l.setLabel("EMIT")
	} else {
		l.setLabel("INTO " + l.plan.Sink.Name)
	}
}

// setLabel returns the previous label, so that a step within a clause can restore it.
func (l *lowering) setLabel(label string) (previous string) {
	previous, l.label = l.label, label
	l.b.Label(label)
	return previous
}

// labelOf names a node by its clause and columns. It has no literals, because labels appear in errors and logs.
func labelOf(n *rel.Node) string {
	in := rel.InputColumns(n)
	switch op := n.Op.(type) {
	case *rel.Scan:
		return "FROM " + op.Source.Name
	case *rel.Values:
		return "VALUES"
	case *rel.Filter:
		if _, grouped := n.Inputs[0].Op.(*rel.Aggregate); grouped {
			return clauseWith("HAVING", " ", pick(in, rel.ColumnsRead(n)))
		}
		return clauseWith("WHERE", " ", pick(in, rel.ColumnsRead(n)))
	case *rel.Unnest:
		return "UNNEST"
	case *rel.Union:
		return "UNION ALL"
	case *rel.Window:
		return "WINDOW"
	case *rel.Aggregate:
		if len(op.GroupBy) == 0 {
			return clauseWith("AGGREGATE", " ", n.Columns)
		}
		return clauseWith("GROUP BY", " ", pick(in, op.GroupBy))
	case *rel.Join:
		return clauseWith(strings.ToUpper(string(op.Kind))+" JOIN", " ON ", pick(in, keyColumns(op.Keys)[0]))
	case *rel.Rank:
		return clauseWith("TOP-N", " PARTITION BY ", pick(in, op.PartitionBy))
	case *rel.Over:
		return clauseWith("OVER", " PARTITION BY ", pick(in, op.PartitionBy))
	}
	return clauseWith("SELECT", " ", n.Columns)
}

// clauseWith appends link and the first names of columns to a clause, unless all of them are computed and have none.
func clauseWith(clause, link string, columns []row.Column) string {
	const maxNames = 4
	var names []string
	for _, c := range columns {
		if name := syntax.QuoteName(c.Name); c.Name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
		if len(names) > maxNames {
			names[maxNames] = "…"
			break
		}
	}
	if len(names) == 0 {
		return clause
	}
	return clause + link + strings.Join(names, ", ")
}

// repartitionLabel names the nodes around a repartition topic. A key column that the query does not read is -1.
func repartitionLabel(f flow, columns []int) string {
	if slices.Contains(columns, -1) {
		return "REPARTITION"
	}
	return clauseWith("REPARTITION", " BY ", pick(f.columns, columns))
}

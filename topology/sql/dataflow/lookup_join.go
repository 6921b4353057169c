package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// lookupJoin joins each row of a stream with a table as it is then. The stream waits until the table is read to its end.
func (l *lowering) lookupJoin(n *rel.Node, op *rel.Join, left flow) (flow, error) {
	l.times[n] = l.eventTime(n.Inputs[0])
	if l.keyEquations(n, 1) != nil {
		return l.lookUpByKey(n, left, 0, topology.TableFirst())
	}
	right, err := l.lower(n.Inputs[1])
	if err != nil {
		return left, err
	}
	j, err := l.describeJoin(n, op)
	if err != nil {
		return left, err
	}
	l.at(n)
	name := l.name("join")
	l.note(name, l.lineage(n), l.lineage(n.Inputs[1]))
	sides := l.coPartitioned([2]flow{left, right.leaving(!right.stage.plain())}, keyColumns(op.Keys), name)
	s := l.store(name, "the rows of the right input", right.bound)
	index := l.stateful(sides[1], name+"-right", s, func() operator.Operator { return &operator.Index{Key: j.Keys[1]} })
	left, s.ttlMs = sides[0], 0
	left.stream = l.stateful(left, name+"-left", s, func() operator.Operator { return &operator.Lookup{Join: j} }, topology.LooksUp(index))
	left.unique = nil
	return left, nil
}

// lookUpByKey is an inner or a left join on the primary key of the right input. With a history it looks up versions.
func (l *lowering) lookUpByKey(n *rel.Node, f flow, historyMs int64, wait topology.Option) (flow, error) {
	op, layout := *n.Op.(*rel.Join), l.layoutFor(n, 1)
	op.Keys, layout.historyMs, layout.reader = l.keyEquations(n, 1), historyMs, f.stage
	j, err := l.describeJoin(n, &op)
	if err != nil {
		return f, err
	}
	table, err := l.keyedTable(n.Inputs[1], layout)
	if err != nil {
		return f, err
	}
	l.at(n)
	name, key := l.name("join"), &j.Keys[0]
	l.note(name, l.lineage(n).rows, l.lineage(n.Inputs[0]))
	table.stage.root().timed = table.stage.root().timed || historyMs > 0
	f = f.leaving(f.stage.root().mixed && table.stage.root().timed)
	placed := f.by.within(nil) ||
		(!f.foreign || f.partitions == 1) && slices.Equal(f.by.through(key.Columns).first(), sequence(0, len(op.Keys)))
	if !placed || f.partitions != layout.partitions || f.stage.root() != table.stage.root() && f.stage.feeds(table.stage) {
		f = l.repartition(f, key.Columns, name+"-left", layout.partitions)
	}
	f.stage.merge(table.stage)
	f.stream = l.withJoinKeys(f.stream, op.Kind == rel.Left, func(r row.Row) source.Key {
		return source.Key{Text: partitionKey(key, r).Text, Set: !key.HasNull(r)}
	}).WithSerdes(nil, source.Packed(j.Widths[0]))
	if op.Kind == rel.Left {
		f.stream = topology.LeftJoinTable(f.stream, table.rows, func(left, right row.Row, found bool) row.Row {
			if pair := j.Pair(left, right); !found || j.Matches == nil || j.Matches(pair) {
				return pair
			}
			return j.Pair(left, nil)
		}, wait, topology.Named(name))
		return f, nil
	}
	if f.stream = topology.JoinTable(f.stream, table.rows, j.Pair, wait, topology.Named(name)); j.Matches != nil {
		f.stream = f.stream.Filter(func(_ source.Key, r row.Row) bool { return j.Matches(r) })
	}
	right := flow{columns: n.Inputs[1].Columns}
	for i, set := range l.primaryKey(n.Inputs[1]) {
		right.by = append(right.by, slices.DeleteFunc(slices.Clone(set), func(c int) bool { return !right.columns[c].Type.Equal(key.Types[i]) }))
	}
	f.by, _ = joinedKeys(rel.Inner, [2]flow{f, right}, keyColumns(op.Keys))
	return f, nil
}

// temporalJoin is FOR SYSTEM_TIME AS OF. If the table has a watermark, rows wait for it. Otherwise no version is known to be the last
// before a row's time: a view then corrects its results, and a stream, which cannot, uses the versions that were written before the row.
func (l *lowering) temporalJoin(n *rel.Node, op *rel.Join, left flow) (flow, error) {
	time, table := l.eventTime(n.Inputs[0]), scansOf(n.Inputs[1])[0].Source
	if !time.exact(*op.AsOf) || l.keyEquations(n, 1) == nil || table.GraceMs == nil && !l.ksql {
		return l.versionsJoin(n, *op, left)
	}
	graceMs, _ := time.grace(nil)
	historyMs := graceMs + defaultGraceMs // for rows that upstream operators have delayed
	if l.times[n] = time; table.GraceMs == nil {
		return l.lookUpByKey(n, left, historyMs, topology.TableFirst())
	}
	f, err := l.lookUpByKey(n, left, historyMs+*table.GraceMs, topology.JoinGrace(span(*table.GraceMs)))
	l.report(l.lastName("join")+"-buffer", "the rows that wait for the table's watermark", boundByTime(*table.GraceMs))
	return f, err
}

// versionsJoin is the general join with all versions of a table.
func (l *lowering) versionsJoin(n *rel.Node, op rel.Join, left flow) (flow, error) {
	scan := scansOf(n.Inputs[1])[0]
	in, name := l.inputs[scan.Source.Topic], l.name("versions")
	l.at(n)
	f, err := l.open(in, n.Pos)
	if err != nil {
		return f, err
	}
	l.note(name, f.columns, in.KeyTypes())
	f = l.lookedUp(in, f, true, processor{rekeys: true}, in.keyRecords(nil))
	f = l.exchange(f, in.slots(in.keyFields()), name, f.partitions)
	width, at := len(f.columns), &rel.Ref{Pos: n.Pos, Column: *op.AsOf, Type: left.columns[*op.AsOf].Type}
	s := l.store(name, "all versions of "+syntax.QuoteName(in.Name), "")
	f.stream = l.stateful(f, name, s, func() operator.Operator { return &operator.Versions{Width: width} })
	f = f.through(append(slices.Clip(f.columns), row.Column{Type: at.Type}, row.Column{Type: at.Type}), sequence(0, width))
	f = l.narrow(f, append(in.slots(scan.Fields), width, width+1))

	from, until := &rel.Ref{Column: len(n.Columns), Type: at.Type}, &rel.Ref{Column: len(n.Columns) + 1, Type: at.Type}
	binary := func(x syntax.Expr, op string, y syntax.Expr) syntax.Expr {
		return &syntax.Binary{Pos: n.Pos, Op: op, X: x, Y: y}
	}
	valid := binary(binary(from, "<=", at), "AND", binary(&syntax.IsNull{X: until}, "OR", binary(at, "<", until)))
	if op.Condition != nil {
		valid = binary(valid, "AND", op.Condition)
	}
	op.AsOf, op.Condition = nil, valid
	out, err := l.join(n, &op, left, f)
	if err != nil {
		return out, err
	}
	out.columns = slices.Concat(left.columns, f.columns)
	return l.narrow(out, sequence(0, len(n.Columns))), nil
}

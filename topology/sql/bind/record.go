package bind

import (
	"cmp"

	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A plan has only rows, but a continuous query writes records, with a key and a time. So each item of FROM and each
// SELECT carries a record beside its plan, which says which expressions those are. A source gives the first one, a join
// derives its own (join_key.go), and a SELECT changes it (selectedRecord):
//
//	GROUP BY                    a table, keyed by the groups
//	DISTINCT, DISTINCT ON       a table, keyed by the distinct expressions
//	PARTITION BY                a stream with that key
//	anything else               the record of FROM
//
// The SELECT must then pass on what its record reads, so that is added after the selected items (carryRecord). The
// continuous query SELECT count(*) AS n FROM s GROUP BY a has the columns n and a, of which one is visible. Its record
// is a table with the key a.
//
// Special cases:
//   - Several grouping sets give no key, since a NULL that a set fills in can equal one of the input.
//   - A set-returning function repeats rows, so a table loses its key, which must be unique. A stream's key need not
//     be, and stays. One in GROUP BY repeats nothing, since it runs before the grouping.
//   - A statement that is not continuous gets no key and no window. It keeps a stream's time and origin, which WITHIN,
//     WINDOW and LATEST_BY_OFFSET in an enclosing query read.

// record describes rows as ksqlDB sees them: as the records of a stream or a table, with a key and a time. Its expressions are
// resolved over the table that it goes with.
type record struct {
	changes bool           // it is a table; otherwise a stream
	first   *source.Source // the first source that it reads; may be nil
	plain   bool           // each row still has the key of its record in first

	key    []keyPart     // of a table it is unique, with the window; nil: there is none
	window *window       // may be nil
	time   syntax.Expr   // of a stream, in milliseconds; may be nil
	origin []syntax.Expr // of a stream: the partition, the offset and the time in first; may be nil
}

// keyPart is a value of a key.
type keyPart struct {
	expr    syntax.Expr
	equal   []int // the ids of expressions that have its value and type in every row
	unnamed bool  // it is the key of a FULL JOIN, which is no column of either side
}

// window is the time window that the rows of a table belong to.
type window struct {
	start, end syntax.Expr
	sizeMs     int64
	session    bool
}

func keyOf(exprs []syntax.Expr) []keyPart {
	return mapped(exprs, func(e syntax.Expr) keyPart { return keyPart{expr: e} })
}

// sourceRecord returns the record of a Scan, given its key columns and its pseudocolumns.
func sourceRecord(s *source.Source, key []*column, pseudo map[string]*column, pos syntax.Pos) record {
	r := record{changes: s.Table, first: s, plain: !s.Table, key: keyOf(variables(key, pos))}
	if s.WindowMs > 0 {
		r.window = &window{pseudo[source.WindowStart].at(pos), pseudo[source.WindowEnd].at(pos), s.WindowMs, s.Session}
	}
	if !s.Table {
		r.time = pseudo[source.RowTime].at(pos)
		r.origin = []syntax.Expr{pseudo[source.RowPartition].at(pos), pseudo[source.RowOffset].at(pos), r.time}
	}
	return r
}

// repeated returns the record after an operator that repeats rows.
func (r record) repeated() record {
	if r.changes {
		r.key = nil
	}
	return r
}

// description names the rows in an error.
func (r record) description() string {
	if r.first != nil && r.first.Table {
		return syntax.QuoteName(r.first.Name)
	}
	return "this input"
}

// selectedRecord returns the record of a SELECT's result, and adds the items that it needs.
func (b *binder) selectedRecord(q *selection) record {
	r := q.from.record
	repeating := len(q.unplanned(setCall))
	if q.sets != nil {
		r = record{changes: true, first: r.first}
		repeating -= len(q.callsIn(setCall, q.groups...))
		if len(q.sets) == 1 {
			r.key = keyOf(q.groups)
		}
		if w := q.Window; w != nil {
			r.window = &window{q.bounds[0].at(w.Pos), q.bounds[1].at(w.Pos), w.Size.Milliseconds(), w.Session}
		}
	}
	if repeating > 0 {
		r = r.repeated()
	}
	if len(q.DistinctOn) > 0 {
		on := mapped(q.DistinctOn, func(e syntax.Expr) syntax.Expr {
			i := b.sortItem(q, e) // may append to q.items
			return q.items[i].expr
		})
		r = record{changes: true, first: r.first, key: keyOf(on)}
	} else if q.Distinct {
		r = record{changes: true, first: r.first, key: mapped(q.items, func(it item) keyPart { return keyPart{expr: it.expr} })}
	}
	if len(q.PartitionBy) > 0 {
		r.key = b.partitionBy(q, r.changes)
		r.plain = false
	}
	if !b.continuous {
		r.key = nil
		r.window = nil
	}
	return b.carryRecord(q, r)
}

// partitionBy returns the key that PARTITION BY gives to a stream.
func (b *binder) partitionBy(q *selection, table bool) []keyPart {
	if pos := q.PartitionBy[0].Position(); q.sets != nil {
		b.refuse(syntaxError, pos, "the key of an aggregate is its group; leave PARTITION BY out")
	} else if table {
		b.refuse(wrongObjectType, pos, "the rows of a table keep their keys; PARTITION BY is for streams")
	}
	key := mapped(q.PartitionBy, func(e syntax.Expr) syntax.Expr {
		return b.keyExpression(q, e, clause{name: "PARTITION BY", sets: true})
	})
	l, isLiteral := key[0].(*syntax.Literal)
	if dropsKey := len(key) == 1 && isLiteral && !l.Value.Set; dropsKey { // PARTITION BY NULL
		return nil
	}
	return keyOf(key)
}

// carryRecord makes the expressions of r items of q, and returns r over their columns.
func (b *binder) carryRecord(q *selection, r record) record {
	parts := r.key
	taken := takenNames(q.items)
	seen := map[int]bool{}
	r.key = nil
	for _, part := range parts {
		i := 0
		name := source.RowKey
		if part.unnamed { // it is always a column of its own, ROWKEY
			i = b.addItem(q, item{expr: part.expr, pos: q.Pos})
		} else {
			name = cmp.Or(b.ksqlResultName(q, part.expr), name)
			i = b.itemFor(q, part.expr, part.equal...)
		}
		if b.failed() || seen[i] { // two parts may be one item, as in PARTITION BY a, a
			continue
		}
		it := &q.items[i]
		seen[i] = true
		if it.name == "" { // it was not selected, but a key column needs a name
			it.name = taken.free(name)
		}
		r.key = append(r.key, keyPart{expr: &variable{Pos: it.pos, column: it.column, label: it.name}})
	}
	carry := func(e syntax.Expr) syntax.Expr {
		i := b.itemFor(q, e)
		return &variable{Pos: q.Pos, column: q.items[i].column, label: b.postgresName(e)}
	}
	if w := r.window; w != nil {
		r.window = &window{carry(w.start), carry(w.end), w.sizeMs, w.session}
	}
	if r.time != nil {
		r.time = carry(r.time)
	}
	r.origin = mapped(r.origin, carry)
	return r
}

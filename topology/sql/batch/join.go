package batch

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// joinSide is one input of a join.
type joinSide struct {
	run     operator
	key     *keyEncoder
	notNull []int   // a NULL in one of these columns matches nothing
	time    int     // the column by which a bucket is ordered, or -1
	slots   row.Row // its part of joiner.pair

	// Whether a row is returned without a partner, if it has a match and if it has none.
	aloneIfMatched, aloneIfUnmatched bool
}

type joinRow struct {
	row     row.Row
	matched bool
}

// joiner is a hash join. Without keys all rows are in one bucket, which makes it a nested loop.
type joiner struct {
	q            *query
	op           *rel.Join
	left, right  *joinSide
	build, probe *joinSide
	x            *expressions
	condition    expr.Compiled
	pair, out    row.Row // out is a prefix of pair

	table       *hashTable[[]joinRow]
	keepsTable  bool // the right input is the same in each run
	oneTableKey bool // of AsOf: all versions in a bucket have one key
}

func (q *query) join(n *rel.Node, op *rel.Join, at place) operator {
	j, right := q.newJoiner(n, op, at), n.Inputs[1]
	j.left.run = q.compile(n.Inputs[0], at)
	switch {
	case op.AsOf != nil:
		j.keepsTable = at.repeated
		j.readVersions(right)
	case op.Lateral != nil:
		return j.lateral(right, at)
	case at.repeated && !q.varies(right):
		j.right.run, j.keepsTable = q.compile(right, place{}), true
	default:
		j.right.run = q.compile(right, at)
	}
	return j.run
}

func (q *query) newJoiner(n *rel.Node, op *rel.Join, at place) *joiner {
	leftColumns, rightColumns := n.Inputs[0].Columns, n.Inputs[1].Columns
	pair := make(row.Row, len(leftColumns)+len(rightColumns))
	left := &joinSide{key: &keyEncoder{q: q, columns: leftColumns}, time: -1, slots: pair[:len(leftColumns)]}
	right := &joinSide{key: &keyEncoder{q: q, columns: rightColumns}, time: -1, slots: pair[len(leftColumns):]}
	left.aloneIfMatched, left.aloneIfUnmatched = op.Kind == rel.Semi, op.Kind == rel.Left || op.Kind == rel.Full || op.Kind == rel.Anti
	right.aloneIfUnmatched = op.Kind == rel.Right || op.Kind == rel.Full
	for _, k := range op.Keys {
		left.key.keys, right.key.keys = append(left.key.keys, rel.SortKey{Column: k.Left}), append(right.key.keys, rel.SortKey{Column: k.Right})
		if !k.NullEqual {
			left.notNull, right.notNull = append(left.notNull, k.Left), append(right.notNull, k.Right)
		}
	}
	if b := op.Bounds; b != nil {
		left.time, right.time = b.Left, b.Right
		left.notNull, right.notNull = append(left.notNull, b.Left), append(right.notNull, b.Right)
	}
	j := &joiner{q: q, op: op, left: left, right: right, build: right, probe: left, pair: pair, out: pair[:len(n.Columns)]}
	j.x = q.expressions(at)
	j.condition = j.x.one(op.Condition)
	return j
}

func (j *joiner) returnsPairs() bool { return j.op.Kind != rel.Semi && j.op.Kind != rel.Anti }

// onlyKeysMatter reports whether the result depends on nothing of the right input but its set of keys.
func (j *joiner) onlyKeysMatter() bool {
	return !j.returnsPairs() && j.op.Condition == nil && j.right.time < 0
}

func (j *joiner) run(emit sink) error {
	if !j.keepsTable {
		defer j.dropTable()
	}
	if j.table == nil {
		tooLarge, err := j.buildTable()
		if tooLarge && j.build == j.right && !j.keepsTable && j.op.AsOf == nil { // no row was emitted yet, and the left input may fit
			j.dropTable()
			j.build, j.probe = j.left, j.right
			_, err = j.buildTable()
		}
		if err != nil {
			return err
		}
	}
	if len(j.table.values) == 0 && !j.probe.aloneIfUnmatched {
		return nil
	}
	return j.probeTable(emit)
}

// skips reports whether a NULL keeps a row out of the result. ksqlDB's joins of streams count such rows.
func (j *joiner) skips(side *joinSide, r row.Row) bool {
	if side.aloneIfUnmatched || !anyNull(r, side.notNull) {
		return false
	}
	if j.q.env.Skipped != nil && j.q.scope.Dialect == syntax.KSQL && (j.op.Lookup || j.op.Bounds != nil) {
		j.q.env.Skipped()
	}
	return true
}

func (j *joiner) dropTable() {
	j.table.account.release()
	j.table = nil
}

// buildTable also reports whether it was the table that reached the memory limit.
func (j *joiner) buildTable() (tooLarge bool, err error) {
	j.table = newHashTable[[]joinRow](j.q.account("JOIN"))
	side := j.build
	oneIsEnough := side == j.right && j.onlyKeysMatter()
	err = side.run(func(r row.Row) error {
		if j.skips(side, r) {
			return nil
		}
		bucket, isNew, err := j.table.insert(side.key.of(r))
		if err == nil && (isNew || !oneIsEnough) {
			r, err = j.table.account.Keep(r)
			*bucket = append(*bucket, joinRow{row: r})
		}
		tooLarge = err != nil
		return err
	})
	for i := 0; i < len(j.table.values) && side.time >= 0 && err == nil; i++ {
		slices.SortFunc(*j.table.values[i], func(a, b joinRow) int {
			j.q.scope.Interrupted.Poll()
			return cmp.Compare(a.row[side.time].Int(), b.row[side.time].Int())
		})
		err = j.q.check()
	}
	return tooLarge, err
}

func (j *joiner) probeTable(emit sink) error {
	var buckets []*[]joinRow // those whose rows can be returned without a partner
	if j.build.aloneIfMatched || j.build.aloneIfUnmatched {
		buckets = j.table.values
	}
	for _, bucket := range buckets {
		for i := range *bucket {
			(*bucket)[i].matched = false
		}
	}
	if err := j.probe.run(func(r row.Row) error { return j.probeRow(r, emit) }); err != nil {
		return err
	}
	for _, bucket := range buckets {
		for _, r := range *bucket {
			if err := j.alone(j.build, r, emit); err != nil {
				return err
			}
		}
	}
	return nil
}

func (j *joiner) probeRow(r row.Row, emit sink) error {
	if j.skips(j.probe, r) {
		return nil
	}
	copy(j.probe.slots, r)
	partners, matched := j.partners(r), false
	for i := range partners {
		if err := j.q.check(); err != nil {
			return err
		}
		partner := &partners[i]
		if partner.matched && j.build == j.left && j.onlyKeysMatter() {
			break // the whole bucket is matched
		}
		if copy(j.build.slots, partner.row); j.op.AsOf != nil && !validAt(partner.row, r[*j.op.AsOf]) || !j.matches() {
			continue
		}
		matched, partner.matched = true, true
		if j.returnsPairs() {
			if err := emit(j.out); err != nil {
				return err
			}
		} else if j.probe == j.left {
			break
		}
	}
	return j.alone(j.probe, joinRow{r, matched}, emit)
}

// partners returns the rows of the table that have the key of r, and a time that may match.
func (j *joiner) partners(r row.Row) []joinRow {
	bucket := j.table.find(j.probe.key.of(r))
	if bucket == nil || anyNull(r, j.probe.notNull) {
		return nil
	}
	rows := *bucket
	if j.build.time < 0 {
		return rows
	}
	ms := r[j.probe.time].Int()
	low, high := int64(math.MinInt64), ms
	if b := j.op.Bounds; j.probe == j.right {
		low, high = saturatingAdd(ms, -b.HighMs), saturatingAdd(ms, -max(b.LowMs, -math.MaxInt64))
	} else if j.op.AsOf == nil {
		low, high = saturatingAdd(ms, b.LowMs), saturatingAdd(ms, b.HighMs)
	}
	rows = rows[:sort.Search(len(rows), func(i int) bool { return rows[i].row[j.build.time].Int() > high })]
	if j.oneTableKey {
		return rows[max(len(rows)-1, 0):]
	}
	return rows[sort.Search(len(rows), func(i int) bool { return rows[i].row[j.build.time].Int() >= low }):]
}

// matches tests the pair's time bounds and condition.
func (j *joiner) matches() bool {
	if b := j.op.Bounds; b != nil {
		left, right := j.left.slots[b.Left], j.right.slots[b.Right]
		if !left.Set || !right.Set || right.Int() < saturatingAdd(left.Int(), b.LowMs) || right.Int() > saturatingAdd(left.Int(), b.HighMs) {
			return false
		}
	}
	return j.condition.Eval == nil || j.condition.Eval(j.x.metered(j.pair)).True()
}

// alone emits a row without a partner, if the kind of the join returns it.
func (j *joiner) alone(side *joinSide, r joinRow, emit sink) error {
	if r.matched && !side.aloneIfMatched || !r.matched && !side.aloneIfUnmatched {
		return nil
	}
	clear(j.pair)
	copy(side.slots, r.row)
	return j.q.send(emit, j.out)
}

// lateral runs the right input for each left row.
func (j *joiner) lateral(right *rel.Node, at place) operator {
	if j.right.aloneIfUnmatched {
		j.q.fail(syntax.Codef("42P10", right.Pos, "LATERAL needs an INNER or a LEFT JOIN"))
	}
	args, outer := j.x.all(j.op.Lateral), make(row.Row, len(j.op.Lateral))
	run, found := j.q.compile(right, place{outer: outer, working: at.working, repeated: true}), errors.New("a match is found")
	return func(emit sink) error {
		return j.left.run(func(l row.Row) error {
			evaluate(outer, args, j.x.metered(l))
			copy(j.left.slots, l)
			key, matched := j.left.key.of(l), false
			err := ignore(found, run(func(r row.Row) error {
				if copy(j.right.slots, r); anyNull(r, j.right.notNull) || !bytes.Equal(key, j.right.key.of(r)) || !j.matches() {
					return nil
				}
				if matched = true; !j.returnsPairs() {
					return found
				}
				return emit(j.out)
			}))
			if err != nil {
				return err
			}
			return j.alone(j.left, joinRow{l, matched}, emit)
		})
	}
}

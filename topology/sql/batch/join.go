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

// A join reads its right input into a hash table by the join key (build), and then looks each left row up in it (probe).
// Without keys all rows are in one bucket, which makes it a nested loop. A pair is emitted when it is found. An unpaired
// row, which an outer, semi or anti join returns without a partner, is emitted once it is known whether it has a match:
// a probing row after its bucket, and the rows of the table at the end.
//
// Example: a FULL JOIN of the left keys 1 and 2 with the right keys 2 and 3. The table has 2 and 3. Probing emits
// (1, NULL) and (2, 2), and marks 2 as matched. The pass over the table then emits (NULL, 3).
//
// Special cases:
//   - If the table exceeds the memory limit, the sides change roles, since the left input may fit. That is not tried for
//     a table that later runs reuse, nor for AS OF, which needs the versions in the table.
//   - With time bounds or AS OF each bucket is sorted by time, so a probe finds its candidates by binary search.
//   - A row with a NULL in its time bounds, or in a key column that is not NullEqual, matches nothing. It is dropped at
//     once, unless it is returned unpaired.
//   - A semi or anti join without a further condition keeps one right row for each key.
//   - If the table is empty, the other input is not read, unless its unmatched rows are returned.
//   - LATERAL has no table, because its right input differs for each left row.

// joinSide is one input of a join.
type joinSide struct {
	run     operator
	key     *keyEncoder
	notNull []int   // a NULL in one of these columns matches nothing
	time    int     // the column by which a bucket is ordered, or -1
	slots   row.Row // its part of joiner.pair

	// Whether a row is returned without a partner, if it has a match and if it has none.
	unpairedIfMatched, unpairedIfUnmatched bool
}

type joinRow struct {
	row     row.Row
	matched bool
}

// joiner is the state of one join.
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
	j := q.newJoiner(n, op, at)
	right := n.Inputs[1]
	j.left.run = q.compile(n.Inputs[0], at)
	switch {
	case op.AsOf != nil:
		j.keepsTable = at.repeated
		j.readVersions(right)
	case op.Lateral != nil:
		return j.lateral(right, at)
	case at.repeated && !q.varies(right): // the table is its cache, so the input needs none
		j.right.run = q.compile(right, place{})
		j.keepsTable = true
	default:
		j.right.run = q.compile(right, at)
	}
	return j.run
}

func (q *query) newJoiner(n *rel.Node, op *rel.Join, at place) *joiner {
	leftColumns := n.Inputs[0].Columns
	rightColumns := n.Inputs[1].Columns
	pair := make(row.Row, len(leftColumns)+len(rightColumns))
	left := &joinSide{key: &keyEncoder{q: q, columns: leftColumns}, time: -1, slots: pair[:len(leftColumns)]}
	right := &joinSide{key: &keyEncoder{q: q, columns: rightColumns}, time: -1, slots: pair[len(leftColumns):]}
	left.unpairedIfMatched = op.Kind == rel.Semi
	left.unpairedIfUnmatched = op.Kind == rel.Left || op.Kind == rel.Full || op.Kind == rel.Anti
	right.unpairedIfUnmatched = op.Kind == rel.Right || op.Kind == rel.Full
	for _, k := range op.Keys {
		left.key.keys = append(left.key.keys, rel.SortKey{Column: k.Left})
		right.key.keys = append(right.key.keys, rel.SortKey{Column: k.Right})
		if !k.NullEqual {
			left.notNull = append(left.notNull, k.Left)
			right.notNull = append(right.notNull, k.Right)
		}
	}
	if b := op.Bounds; b != nil {
		left.time = b.Left
		right.time = b.Right
		left.notNull = append(left.notNull, b.Left)
		right.notNull = append(right.notNull, b.Right)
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
		canSwapSides := j.build == j.right && !j.keepsTable && j.op.AsOf == nil
		if tooLarge && canSwapSides { // no row was emitted yet
			j.dropTable()
			j.build = j.left
			j.probe = j.right
			_, err = j.buildTable()
		}
		if err != nil {
			return err
		}
	}
	if len(j.table.values) == 0 && !j.probe.unpairedIfUnmatched {
		return nil
	}
	return j.probeTable(emit)
}

// skips reports whether a NULL keeps a row out of the result. ksqlDB's joins of streams count such rows.
func (j *joiner) skips(side *joinSide, r row.Row) bool {
	if side.unpairedIfUnmatched || !anyNull(r, side.notNull) {
		return false
	}
	isStreamJoin := j.op.Lookup || j.op.Bounds != nil
	if isStreamJoin && j.q.scope.Dialect == syntax.KSQL && j.q.env.Skipped != nil {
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
	if j.build.unpairedIfMatched || j.build.unpairedIfUnmatched {
		buckets = j.table.values
	}
	for _, bucket := range buckets {
		for i := range *bucket {
			(*bucket)[i].matched = false // a table that is kept has the marks of the last run
		}
	}
	if err := j.probe.run(func(r row.Row) error { return j.probeRow(r, emit) }); err != nil {
		return err
	}
	for _, bucket := range buckets {
		for _, r := range *bucket {
			if err := j.emitUnpaired(j.build, r, emit); err != nil {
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
	partners := j.partners(r)
	matched := false
	for i := range partners {
		if err := j.q.check(); err != nil {
			return err
		}
		partner := &partners[i]
		if bucketIsMatched := partner.matched && j.build == j.left && j.onlyKeysMatter(); bucketIsMatched {
			break
		}
		copy(j.build.slots, partner.row)
		wrongVersion := j.op.AsOf != nil && !validAt(partner.row, r[*j.op.AsOf])
		if wrongVersion || !j.matches() {
			continue
		}
		matched = true
		partner.matched = true
		if j.returnsPairs() {
			if err := emit(j.out); err != nil {
				return err
			}
		} else if j.probe == j.left { // one match decides a left row; a right row goes on to mark all that it matches
			break
		}
	}
	return j.emitUnpaired(j.probe, joinRow{r, matched}, emit)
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
	low, high := j.partnerTimes(r[j.probe.time].Int())
	rows = rows[:sort.Search(len(rows), func(i int) bool { return rows[i].row[j.build.time].Int() > high })]
	if j.oneTableKey { // only the last version that has begun can be valid
		return rows[max(len(rows)-1, 0):]
	}
	return rows[sort.Search(len(rows), func(i int) bool { return rows[i].row[j.build.time].Int() >= low }):]
}

// partnerTimes returns the earliest and the latest time of a row in the table that can match a probing row.
func (j *joiner) partnerTimes(ms int64) (low, high int64) {
	b := j.op.Bounds
	switch {
	case j.op.AsOf != nil:
		return math.MinInt64, ms
	case j.probe == j.right: // the bounds are for right minus left; math.MinInt64 cannot be negated
		return saturatingAdd(ms, -b.HighMs), saturatingAdd(ms, -max(b.LowMs, -math.MaxInt64))
	}
	return saturatingAdd(ms, b.LowMs), saturatingAdd(ms, b.HighMs)
}

// matches tests the pair's time bounds and condition.
func (j *joiner) matches() bool {
	if b := j.op.Bounds; b != nil {
		left := j.left.slots[b.Left]
		right := j.right.slots[b.Right]
		inBounds := left.Set && right.Set &&
			right.Int() >= saturatingAdd(left.Int(), b.LowMs) && right.Int() <= saturatingAdd(left.Int(), b.HighMs)
		if !inBounds {
			return false
		}
	}
	return j.condition.Eval == nil || j.condition.Eval(j.x.metered(j.pair)).True()
}

// emitUnpaired emits a row without a partner, if the kind of the join returns it.
func (j *joiner) emitUnpaired(side *joinSide, r joinRow, emit sink) error {
	returned := side.unpairedIfUnmatched
	if r.matched {
		returned = side.unpairedIfMatched
	}
	if !returned {
		return nil
	}
	clear(j.pair)
	copy(side.slots, r.row)
	return j.q.send(emit, j.out)
}

// lateral runs the right input for each left row.
func (j *joiner) lateral(right *rel.Node, at place) operator {
	if j.right.unpairedIfUnmatched {
		j.q.fail(syntax.Codef("42P10", right.Pos, "LATERAL needs an INNER or a LEFT JOIN"))
	}
	args := j.x.all(j.op.Lateral)
	outer := make(row.Row, len(j.op.Lateral))
	run := j.q.compile(right, place{outer: outer, working: at.working, repeated: true})
	found := errors.New("a match is found") // stops the right input of a semi or an anti join
	return func(emit sink) error {
		return j.left.run(func(l row.Row) error {
			evaluate(outer, args, j.x.metered(l))
			copy(j.left.slots, l)
			key := j.left.key.of(l)
			matched := false
			err := ignore(found, run(func(r row.Row) error {
				copy(j.right.slots, r)
				sameKey := !anyNull(r, j.right.notNull) && bytes.Equal(key, j.right.key.of(r))
				if !sameKey || !j.matches() {
					return nil
				}
				matched = true
				if !j.returnsPairs() {
					return found
				}
				return emit(j.out)
			}))
			if err != nil {
				return err
			}
			return j.emitUnpaired(j.left, joinRow{l, matched}, emit)
		})
	}
}

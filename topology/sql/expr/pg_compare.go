package expr

import (
	"sync/atomic"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// pgMatch is match by PostgreSQL's rules. It also compares a TIMESTAMP with milliseconds, for ROWTIME.
func (b *binder) pgMatch(at syntax.Expr, x, y operand) (match, bool) {
	xType, yType := x.known(), y.known()
	y = b.comparedWith(y, xType)
	switch {
	case xType.Kind == row.BigInt && yType.Kind == row.Timestamp, xType.Kind == row.Timestamp && yType.Kind == row.BigInt:
		return match{nil, y, orderWhole}, true
	case !b.scope.postgres() && (xType.Kind == row.Interval && isWhole(yType) || isWhole(xType) && yType.Kind == row.Interval):
		return match{nil, y, orderOf(pgInterval)}, true // milliseconds have the form of an interval
	case isWhole(xType) && pgIsExact(yType):
		return match{nil, y, orderWholeAndDecimal(y)}, true
	case pgIsExact(xType) && isWhole(yType):
		return match{nil, y, func(u, v row.Value) int { return numberOf(u).Cmp(numeric.New(v.Int(), 0)) }}, true
	}
	t, ok := b.pgComparedAs(at, x, y)
	if !ok {
		return match{}, false
	}
	left, _ := pgConverter{b, b.failure(at)}.step(xType, t)
	if xType.Kind == row.Unknown || x.Constant && micros.Any(yType, micros.Coarse) {
		typed := b.pgCoerce(b.comparedWith(b.adopt(x, comparand(yType)), yType), t)
		left = func(row.Value) row.Value { return typed.Eval(nil) }
	}
	return match{left, b.pgCoerce(b.adopt(y, comparand(xType)), t), pgOrder(t)}, true
}

// pgComparedAs returns the type in which x and y are compared.
func (b *binder) pgComparedAs(at syntax.Expr, x, y operand) (row.Type, bool) {
	t, ok := pgCommon(x.known(), y.known())
	if !ok {
		b.refuseAs(codeUndefined, at, "%s cannot be compared with %s%s", pgtext.TypeName(x.Type), pgtext.TypeName(y.Type), comparisonHint(x, y))
	}
	if t = comparand(compared(t)); t.Postgres == "bpchar" && !t.Rules.Is(dbtype.Char) { // its padding does not count
		t = collated(typeVarchar, collationOf(t))
	}
	return pgUnlimited(pgOperandType(x, y, t)), ok
}

// pgUnifyIn gives the operands of IN one type if they have one. Otherwise each pair is compared on its own.
func (b *binder) pgUnifyIn(x operand, list []operand) operand {
	b.usesDoubted(dbtype.Equality, x)
	b.usesYear(x.Type, list...)
	t, ok := x.known(), len(list) > 1
	for i := 0; ok && i < len(list); i++ {
		t, ok = pgCommon(t, list[i].known())
	}
	if !ok {
		return x
	}
	t = pgUnlimited(comparand(t))
	for i := range list {
		list[i] = b.comparedWith(b.pgCoerce(list[i], t), x.Type)
	}
	return b.pgCoerce(x, pgOperandType(x, list[0], t))
}

// pgNullIf returns its first argument as the comparison has converted it.
func pgNullIf(c *call) Compiled {
	x, y := c.args[0], c.args[1]
	x = c.adopt(x, comparand(y.known()))
	if t, ok := pgCommon(x.Type, y.known()); ok && pgIsNumber(t) && !isWhole(t) && x.Type.Kind != row.Double {
		x = c.pgCoerce(x, pgOperandType(x, y, t))
	}
	c.args[0] = x
	return nullIf(c)
}

// quantified is x op ANY (array) and x op ALL (array).
func (b *binder) quantified(e *syntax.Quantified) Compiled {
	x, array := b.bind(e.X), b.bind(e.Array)
	if anyBad(x, array) {
		return Compiled{}
	}
	if array = b.adopt(array, row.ArrayOf(comparand(x.known()))); array.Type.Kind != row.Array {
		return b.refuseAs(codeWrongObject, e.Array, "ANY and ALL take an array or a subquery, not %s", pgtext.TypeName(array.Type))
	}
	if x.Type.Kind != row.Array {
		array = b.flatten(array)
	}
	b.usesYear(x.Type, array)
	b.usesYear(*array.Type.Element, x)
	x = b.adopt(x, comparand(*array.Type.Element))
	x, array = b.comparedWith(x, *array.Type.Element), b.comparedWith(array, row.ArrayOf(x.Type))
	element := operand{Column(1, *array.Type.Element), e.Array}
	test := b.elementTest(e, operand{Column(0, x.Type), e.X}, element)
	if !b.condition("ANY or ALL", operand{test, e}) {
		return Compiled{}
	}
	var index *elementIndex
	if t, ok := pgCommon(x.Type, element.Type); ok && t.Kind != row.Struct && (e.Op == "=" && !e.All || e.Op == "<>" && e.All) {
		index = b.newElementIndex(e, x, element)
		x, array = b.using(x, t, dbtype.Equality), b.using(array, row.ArrayOf(t), dbtype.Equality)
	}
	return b.fold(typeBoolean, func(r row.Row) row.Value {
		v, all := x.Eval(r), array.Eval(r)
		if !all.Set {
			return null
		}
		b.reading(len(v.Text) + len(all.Text))
		if indexed := index.of(all.Text); indexed != nil {
			if found, known := indexed.find(index.key.on(v)); known {
				return row.FromBool(found != e.All)
			}
			return null
		}
		result, both := row.FromBool(e.All), row.Row{v, null}
		for _, both[1] = range parts(all.Text) {
			if holds := test.Eval(both); !holds.Set {
				result = null
			} else if holds.True() != e.All {
				return holds
			}
		}
		return result
	}, x, array)
}

// elementTest binds the operator of ANY or ALL. Rows compare field by field, so a NULL field makes the result unknown.
func (b *binder) elementTest(e *syntax.Quantified, x, y operand) Compiled {
	op := &syntax.Binary{Pos: e.Pos, Op: e.Op}
	is, compares := holds[e.Op]
	if _, constructed := e.Array.(*syntax.Construct); constructed || !compares || x.Type.Kind != row.Struct || y.Type.Kind != row.Struct {
		return b.operator(op, x, y)
	}
	t, ok := b.pgComparedAs(e, x, y)
	if !ok {
		return Compiled{}
	}
	use := useOf(is[0] != is[2])
	return b.pair(typeBoolean, b.using(b.pgCoerce(x, t), t, use), b.using(b.pgCoerce(y, t), t, use), func(u, v row.Value) row.Value {
		result, rest := row.FromBool(is[1]), v.Text
		for i, field := range parts(u.Text) {
			if v, rest, _ = row.Next(rest); !field.Set || !v.Set {
				if result = null; is[0] != is[2] {
					break
				}
			} else if order := row.Compare(t.Part(i), field, v); order != 0 {
				return row.FromBool(is[order+1])
			}
		}
		return result
	})
}

const (
	minIndexedBytes = 128
	indexEntryBytes = 64
	// maxLinearSearches is how often in a row an array is searched without an index, before the query must find the memory for one.
	maxLinearSearches = 64
)

// elementIndex hashes the elements of the most recent array, which is usually a parameter or the result of a subquery.
type elementIndex struct {
	key, elementKey step
	recent          atomic.Pointer[indexedArray]
	memory          *PlanMemory

	refusedBytes, refusals atomic.Int64 // the last index that did not fit the caches, and how often in a row
	ownBytes               atomic.Int64 // taken from the Budget until the query ends
}

type indexedArray struct {
	packed string
	has    map[row.Value]bool
	bytes  int64 // reserved as a cache
}

func (b *binder) newElementIndex(at syntax.Expr, x, element operand) *elementIndex {
	t, _ := b.pgComparedAs(at, x, element)
	key := func(from row.Type) step {
		s, _ := pgConverter{b, b.failure(at)}.step(from, t)
		return s.then(pgCanonical(t))
	}
	return &elementIndex{key: key(x.Type), elementKey: key(element.Type), memory: b.scope.Memory}
}

// of returns nil if an array has to be searched element by element. x may be nil.
func (x *elementIndex) of(packed string) *indexedArray {
	if x == nil || len(packed) < minIndexedBytes {
		return nil
	}
	if array := x.recent.Load(); array != nil && array.packed == packed {
		return array
	}
	x.replace(nil)
	bytes := int64(len(packed)) + indexEntryBytes*countParts(packed)
	if !x.memory.reserve(bytes) {
		if !x.require(bytes) {
			return nil
		}
		bytes = 0
	}
	array := &indexedArray{packed, map[row.Value]bool{}, bytes}
	for _, element := range parts(packed) {
		array.has[x.elementKey.on(element)] = true
	}
	x.replace(array)
	return array
}

func (x *elementIndex) replace(array *indexedArray) {
	if old := x.recent.Swap(array); old != nil {
		x.memory.release(old.bytes)
	}
}

// require charges an index that does not fit the caches as a part of the plan, once its array keeps coming back. Without it the query
// would take quadratic time. A Budget that refuses ends the query. The array is known by its size, since keeping it would take memory.
func (x *elementIndex) require(bytes int64) bool {
	if x.refusedBytes.Swap(bytes) != bytes {
		x.refusals.Store(0)
	}
	if x.memory.Budget == nil || x.refusals.Add(1) <= maxLinearSearches {
		return false
	}
	if more := bytes - x.ownBytes.Load(); more > 0 {
		if x.memory.Budget.TakeCompiled(more) != nil {
			return false
		}
		x.ownBytes.Add(more)
	}
	return true
}

func (a *indexedArray) find(key row.Value) (found, known bool) {
	found = a.has[key]
	return found, key.Set && (found || !a.has[null])
}

package batch

import (
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A subquery that the rewrites have not turned into a join is evaluated as an expression, when a row first needs it. Its
// arguments are the outer values that it reads, and its result is remembered for each list of them. x IN (SELECT …) builds
// no array. If the subquery is uncorrelated, its rows go into a hash table once. Otherwise it runs for each row, until the
// result is known.
//
// Example: (SELECT max(amount) FROM orders o WHERE o.customer = c.id), for outer rows with the ids 7, 8 and 7, runs twice.
//
// IN follows the three-valued logic of SQL, and <> ALL is its negation:
//
//	3 IN (1, 3, NULL)  true
//	3 IN (1, NULL)     NULL, since the unknown value could be 3
//	NULL IN (1)        NULL
//	NULL IN no rows    false
//
// Special cases:
//   - The result of an uncorrelated subquery is always remembered, even if it is volatile. That of a correlated one is
//     not if it calls a volatile function or reads a working table, since equal arguments may then give another result.
//   - The results of a correlated subquery are remembered only up to maxMemoBytes, and while memory.canSpare allows it.
//   - EXISTS stops at the first row. A scalar subquery stops at the second, which is an error.
//   - If the two sides of IN need a conversion, membership declines, and the general expression compares with an array.
//     So it does for a correlated subquery over a type whose equal values have several spellings, such as citext.

// maxMemoBytes bounds the results that a correlated subquery remembers.
const maxMemoBytes = 4 << 20

// subquery is a compiled Subplan.
type subquery struct {
	*rel.Subplan
	q          *query
	run        operator
	args       []expr.Compiled
	outer      row.Row
	correlated bool
	stop       error // ends a run early; each subquery has its own, since one may run within another
}

func (x *expressions) newSubquery(plan *rel.Subplan) *subquery {
	s := &subquery{Subplan: plan, q: x.q, args: x.all(plan.Args), outer: make(row.Row, len(plan.Args))}
	s.correlated = x.q.varies(plan.Root)
	s.stop = errors.New("the subquery's result is known")
	s.run = x.q.compile(plan.Root, place{outer: s.outer, working: x.at.working, repeated: s.correlated})
	return s
}

// subquery evaluates a Subplan when its value is first needed, and remembers the value for each list of arguments.
func (x *expressions) subquery(plan *rel.Subplan) expr.Compiled {
	s := x.newSubquery(plan)
	d := x.q.dependenciesOf(plan.Root)
	repeatable := !d.volatile && len(d.working) == 0
	memo := newHashTable[row.Value](x.q.account("a subquery"))
	current := x.q.account("a subquery") // has the last result, unless memo does
	var key []byte                       // stays empty without correlation
	return expr.Compiled{Type: plan.Type, Eval: func(r row.Row) row.Value {
		if s.correlated {
			evaluate(s.outer, s.args, r)
			if !x.q.fitsEncoded("a subquery", Size(s.outer)) {
				return row.Value{}
			}
			key = row.AppendPacked(key[:0], s.outer...)
		}
		if cap(key) > maxBufferBytes {
			defer func() { key = nil }()
		}
		if v := memo.find(key); v != nil {
			return *v
		}
		current.release()
		v := s.value(current)
		size := int64(len(key) + len(v.Text))
		fitsMemo := memo.account.held+size < maxMemoBytes
		if remembers := !s.correlated || (repeatable && fitsMemo && x.q.memory.canSpare(size)); remembers {
			current.release()
			kept, _, err := memo.insert(key)
			*kept = v
			kept.Text = strings.Clone(v.Text)
			if err == nil {
				err = memo.account.Grow(int64(len(v.Text)))
			}
			x.q.fail(err)
		}
		return v
	}}
}

// value runs the subquery. The result counts in account.
func (s *subquery) value(account *Account) (v row.Value) {
	if s.q.err != nil {
		return v
	}
	var packed []byte
	rows := 0
	s.q.fail(ignore(s.stop, s.run(func(r row.Row) error {
		rows++
		tooMany := s.Kind == syntax.ScalarSubquery && rows > 1
		if s.Kind == syntax.ExistsSubquery || tooMany {
			return s.stop
		}
		// An array is copied when it grows, and once more at its end.
		if err := account.Grow(2*int64(cap(packed)) + Size(r) - account.held); err != nil {
			return err
		}
		v = r[0]
		if len(r) > 1 {
			v = row.Pack(r...)
		}
		if s.Kind == syntax.ArraySubquery {
			packed = row.AppendPacked(packed, v)
		}
		return nil
	})))
	switch {
	case s.q.err != nil:
		return row.Value{}
	case s.Kind == syntax.ExistsSubquery:
		return row.FromBool(rows > 0)
	case s.Kind == syntax.ArraySubquery:
		return row.FromText(string(packed))
	case rows > 1:
		s.q.expressionFailed(s.Pos, "21000", "a subquery that is used as a value returns more than one row")
		return row.Value{}
	}
	return v
}

// membership compiles x IN (SELECT …) and x <> ALL (SELECT …) without building an array. It returns false for other expressions.
func (x *expressions) membership(e *syntax.Quantified, dialect syntax.Dialect) (_ expr.Compiled, ok bool, err error) {
	plan, ok := e.Array.(*rel.Subplan)
	isIn := !e.All && e.Op == "="
	isNotIn := e.All && e.Op == "<>"
	if isMembership := ok && plan.Kind == syntax.ArraySubquery && (isIn || isNotIn); !isMembership {
		return expr.Compiled{}, false, nil
	}
	types := x.q.plainCompiler()
	types.Scope.Dialect = dialect
	t, err := types.Type(e.X)
	if err != nil || !x.q.sameValues(t, *plan.Type.Element) { // the general expression reports the error
		return expr.Compiled{}, false, nil
	}
	if correlated := len(plan.Args) > 0; correlated && expr.Respells(t) {
		return expr.Compiled{}, false, nil
	}
	left, err := x.compilerFor(dialect).Expr(e.X)
	s := x.newSubquery(plan)
	wanted := make(row.Row, len(plan.Root.Columns))
	search := func(wanted row.Row) row.Value { return s.search(s.run, wanted) }
	if !s.correlated {
		search = s.hashed()
	}
	return expr.Compiled{Type: row.Of(row.Boolean), Eval: func(r row.Row) row.Value {
		wanted[0] = left.Eval(r)
		if len(wanted) > 1 { // the left side of (a, b) IN … is one packed value
			packed := wanted[0].Text
			for i := range wanted {
				wanted[i], packed, _ = row.Next(packed)
			}
		}
		evaluate(s.outer, s.args, r)
		found := search(wanted)
		if found.Set && e.All {
			return row.FromBool(!found.True())
		}
		return found
	}}, true, err
}

// search is true if a row of input equals wanted, and otherwise NULL if one differs from it only by NULLs.
func (s *subquery) search(input operator, wanted row.Row) row.Value {
	found := row.FromBool(false)
	wantedHasNull := slices.Contains(wanted, row.Value{})
	if s.q.err != nil {
		return found
	}
	s.q.fail(ignore(s.stop, input(func(r row.Row) error {
		equal := row.FromBool(true)
		for i, v := range r {
			if !v.Set || !wanted[i].Set {
				equal = row.Value{}
			} else if row.Compare(s.Root.Columns[i].Type, v, wanted[i]) != 0 {
				return nil
			}
		}
		found = equal
		// After a NULL the search goes on for an equal row, unless none can be.
		if isFinal := found.Set || wantedHasNull; isFinal {
			return s.stop
		}
		return nil
	})))
	return found
}

// hashed returns search over the distinct rows of an uncorrelated subquery. Only NULLs need a scan.
func (s *subquery) hashed() func(wanted row.Row) row.Value {
	key := s.q.wholeRowKey(s.Root.Columns)
	seen := newHashTable[struct{}](s.q.account("IN"))
	var all []row.Row      // are searched if wanted has a NULL
	var withNull []row.Row // are searched if wanted has none, and is not in seen
	load := sync.OnceFunc(func() {
		s.q.fail(s.run(func(r row.Row) error {
			_, isNew, err := seen.insert(key.of(r))
			hasNull := slices.Contains(r, row.Value{})
			keySuffices := len(r) == 1 && len(all) > 0 && !hasNull // for one column, any row decides NULL IN (…)
			if err != nil || !isNew || keySuffices {
				return err
			}
			r, err = seen.account.Keep(r)
			all = append(all, r)
			if hasNull {
				withNull = append(withNull, r)
			}
			return err
		}))
	})
	return func(wanted row.Row) row.Value {
		load()
		rows := withNull
		switch {
		case slices.Contains(wanted, row.Value{}):
			rows = all
		case seen.find(key.of(wanted)) != nil:
			return row.FromBool(true)
		case len(rows) == 0:
			return row.FromBool(false)
		}
		return s.search(func(emit sink) error { return s.q.sendAll(emit, rows) }, wanted)
	}
}

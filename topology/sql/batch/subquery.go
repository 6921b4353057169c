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
	stop       error
}

func (x *expressions) newSubquery(plan *rel.Subplan) *subquery {
	s := &subquery{Subplan: plan, q: x.q, args: x.all(plan.Args), outer: make(row.Row, len(plan.Args))}
	s.correlated, s.stop = x.q.varies(plan.Root), errors.New("the subquery's result is known")
	s.run = x.q.compile(plan.Root, place{outer: s.outer, working: x.at.working, repeated: s.correlated})
	return s
}

// subquery evaluates a Subplan when its value is first needed, and remembers the value for each list of arguments.
func (x *expressions) subquery(plan *rel.Subplan) expr.Compiled {
	s, d := x.newSubquery(plan), x.q.dependenciesOf(plan.Root)
	memo, current := newHashTable[row.Value](x.q.account("a subquery")), x.q.account("a subquery")
	var key []byte
	return expr.Compiled{Type: plan.Type, Eval: func(r row.Row) row.Value {
		if s.correlated {
			if evaluate(s.outer, s.args, r); !x.q.fitsEncoded("a subquery", Size(s.outer)) {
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
		if !s.correlated || !d.volatile && len(d.working) == 0 && memo.account.held+size < maxMemoBytes && x.q.memory.canSpare(size) {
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
		if rows++; s.Kind == syntax.ExistsSubquery || s.Kind == syntax.ScalarSubquery && rows > 1 {
			return s.stop
		}
		// An array is copied when it grows, and once more at its end.
		if err := account.Grow(2*int64(cap(packed)) + Size(r) - account.held); err != nil {
			return err
		}
		if v = r[0]; len(r) > 1 {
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
	if !ok || plan.Kind != syntax.ArraySubquery || e.All && e.Op != "<>" || !e.All && e.Op != "=" {
		return expr.Compiled{}, false, nil
	}
	types := x.q.plainCompiler()
	types.Scope.Dialect = dialect
	if t, err := types.Type(e.X); err != nil || !x.q.sameValues(t, *plan.Type.Element) || len(plan.Args) > 0 && expr.Respells(t) {
		return expr.Compiled{}, false, nil
	}
	left, err := x.compilerFor(dialect).Expr(e.X)
	s, wanted := x.newSubquery(plan), make(row.Row, len(plan.Root.Columns))
	search := func(wanted row.Row) row.Value { return s.search(s.run, wanted) }
	if !s.correlated {
		search = s.hashed()
	}
	return expr.Compiled{Type: row.Of(row.Boolean), Eval: func(r row.Row) row.Value {
		if wanted[0] = left.Eval(r); len(wanted) > 1 {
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
	found, incomplete := row.FromBool(false), slices.Contains(wanted, row.Value{})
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
		if found = equal; found.Set || incomplete {
			return s.stop
		}
		return nil
	})))
	return found
}

// hashed returns search over the distinct rows of an uncorrelated subquery. Only NULLs need a scan.
func (s *subquery) hashed() func(wanted row.Row) row.Value {
	key, seen := s.q.wholeRowKey(s.Root.Columns), newHashTable[struct{}](s.q.account("IN"))
	var all, withNull []row.Row
	load := sync.OnceFunc(func() {
		s.q.fail(s.run(func(r row.Row) error {
			_, isNew, err := seen.insert(key.of(r))
			hasNull := slices.Contains(r, row.Value{})
			if err != nil || !isNew || len(r) == 1 && len(all) > 0 && !hasNull { // for one column, any row decides NULL IN (…)
				return err
			}
			r, err = seen.account.Keep(r)
			if all = append(all, r); hasNull {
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

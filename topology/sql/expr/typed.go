package expr

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Signature defines a function over SQL values, such as one of the system catalog. It must give equal results for equal arguments
// throughout a statement. An error is a failure; a *syntax.Error gives it a Code.
type Signature struct {
	Name         string
	Parameters   []row.Type // the kind Unknown takes any type
	Optional     int        // how many of the last parameters may be left out
	CalledOnNull bool       // otherwise a NULL argument gives NULL, or no rows

	Result row.Type
	Eval   func(args row.Row) (row.Value, error)

	// A set-returning function has these in place of Result and Eval.
	Columns []row.Column
	Rows    func(args row.Row) ([]row.Row, error)
}

// Typed makes a Function of a signature. Several may have the same name. Casts between text and a type such as regclass call the
// functions regclassin and regclassout.
func Typed(s Signature) Function { return Function{name: s.Name, typed: &s} }

// typedNamed returns all Typed functions of a name as one, or nil.
func (s Scope) typedNamed(name string) *builtin {
	var overloads []overload
	var forms []string
	for _, f := range s.Functions {
		if f.typed != nil && strings.EqualFold(f.name, name) {
			overloads, forms = append(overloads, f.typed.overload()), append(forms, "("+pgTypeNames(f.typed.Parameters)+")")
		}
	}
	if overloads == nil {
		return nil
	}
	return &builtin{names: name, forms: strings.Join(forms, "; "), overloads: overloads}
}

// signature returns the first Typed function of a name, or nil.
func (s Scope) signature(name string) *Signature {
	for _, f := range s.Functions {
		if f.typed != nil && strings.EqualFold(f.name, name) {
			return f.typed
		}
	}
	return nil
}

func (s *Signature) overload() overload {
	o := overload{params: s.Parameters, optional: s.Optional}
	if s.Rows != nil {
		o.set = s.bindRows
		return o
	}
	o.scalar = func(c *call) Compiled {
		return Compiled{Type: s.Result, Eval: func(r row.Row) row.Value {
			if args := c.evalAll(r); s.CalledOnNull || !slices.Contains(args, null) {
				return c.fail.unless(s.Eval(args))
			}
			return null
		}}
	}
	return o
}

func (s *Signature) bindRows(c *call) Set {
	return Set{Columns: s.Columns, Open: func(in row.Row) func(row.Row) bool {
		args := c.evalAll(in)
		if !s.CalledOnNull && slices.Contains(args, null) {
			return noRows
		}
		rows, err := s.Rows(args)
		c.fail.unless(null, err)
		return rowsOf(rows, func(out, r row.Row) { copy(out, r) })
	}}
}

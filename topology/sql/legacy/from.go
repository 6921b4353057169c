package legacy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxJoins bounds the joins of a query.
const maxJoins = 16

// relation is an input with its name in a query.
type relation struct {
	*input
	name   syntax.Name
	number int // among those of the query
	offset int // of its values in a joined row
}

// from holds the relations whose columns an expression can refer to.
type from []*relation

func readFrom(s *syntax.Select, env source.Env) (from, error) {
	if len(s.Joins) > maxJoins {
		return nil, syntax.Errorf(s.Joins[maxJoins].Pos, "a query has at most %d joins; keep a part of it in a stream of its own", maxJoins)
	}
	named := []syntax.Relation{s.From}
	for _, j := range s.Joins {
		named = append(named, j.Right)
	}
	var (
		f    from
		errs []error
	)
	for _, n := range named {
		if r, err := f.next(n, env); err != nil {
			errs = append(errs, err)
		} else {
			f = append(f, r)
		}
	}
	return f, errors.Join(errs...)
}

func (f from) next(n syntax.Relation, env source.Env) (*relation, error) {
	s, err := env.Source(n.Name)
	if err != nil {
		return nil, err
	}
	r := &relation{name: cmp.Or(n.Alias, n.Name), number: len(f)}
	for _, other := range f {
		switch {
		case strings.EqualFold(other.name.Text, r.name.Text):
			return nil, syntax.Errorf(r.name.Pos, "%s is named twice; give each an alias of its own", syntax.QuoteName(r.name.Text))
		case other.Name == s.Name:
			r.input = other.input
		case other.Topic == s.Topic:
			return nil, syntax.Errorf(n.Name.Pos, "%s and %s are the same topic, which a query reads once; copy one with CREATE … AS SELECT",
				syntax.QuoteName(other.Name), syntax.QuoteName(s.Name))
		}
	}
	if r.input == nil {
		if r.input, err = newInput(s, env.Formats); err != nil {
			return nil, syntax.Errorf(n.Name.Pos, "%s cannot be read: %v", syntax.QuoteName(s.Name), err)
		}
	}
	return r, nil
}

// inputs lists each input once.
func (f from) inputs() (all []*input) {
	for _, r := range f {
		if !slices.Contains(all, r.input) {
			all = append(all, r.input)
		}
	}
	return all
}

// settle ends the first binding.
func (f from) settle() {
	for _, in := range f.inputs() {
		in.used.settle()
	}
	for i, r := range f {
		r.offset = f[:i].width()
	}
}

// width returns the number of values in a joined row.
func (f from) width() (n int) {
	for _, r := range f {
		n += r.used.width
	}
	return n
}

// named finds the relation of t.c or t.*.
func (f from) named(n syntax.Name) (*relation, error) {
	var names []string
	for _, r := range f {
		names = append(names, r.name.Text)
	}
	if at := source.Find(names, n); at >= 0 {
		return f[at], nil
	}
	for _, r := range f {
		if n.Matches(r.Name) {
			return nil, syntax.Errorf(n.Pos, "%s is called %s here", syntax.QuoteName(r.Name), syntax.QuoteName(r.name.Text))
		}
		if source.Find(r.names, n) >= 0 {
			return nil, syntax.Errorf(n.Pos, "%s is a column; write -> for a field of it", syntax.QuoteName(n.Text))
		}
	}
	return nil, syntax.Errorf(n.Pos, "there is no stream or table %s at this place%s", syntax.QuoteName(n.Text),
		syntax.DidYouMean(n.Text, names))
}

// lookup finds a column, by its index among all columns of its relation.
func (f from) lookup(ref *syntax.ColumnRef) (found *relation, column int, err error) {
	if ref.Of.Text != "" {
		r, err := f.named(ref.Of)
		if err != nil {
			return nil, 0, err
		}
		f = from{r}
	}
	for _, r := range f {
		at := r.column(ref.Name)
		if at >= 0 && found != nil {
			return nil, 0, syntax.Errorf(ref.Name.Pos, "both %[1]s and %[2]s have %[3]s; write %[1]s.%[3]s or %[2]s.%[3]s",
				syntax.QuoteName(found.name.Text), syntax.QuoteName(r.name.Text), syntax.QuoteName(ref.Name.Text))
		}
		if at >= 0 {
			found, column = r, at
		}
	}
	if found != nil {
		return found, column, nil
	}
	var where, known []string
	for _, r := range f {
		where, known = append(where, syntax.QuoteName(r.Name)), append(known, r.names...)
	}
	return nil, 0, source.NoColumn(ref.Name, strings.Join(where, " or "), known)
}

// column looks up a name among all columns, the declared ones first. It also accepts ksqlDB's generated name of an unnamed
// column.
func (in *input) column(n syntax.Name) int {
	if at := source.Find(in.names[:len(in.Columns)], n); at >= 0 {
		return at
	}
	if rest, ok := strings.CutPrefix(strings.ToUpper(n.Text), "KSQL_"); ok && strings.HasPrefix(rest, "COL_") {
		n = syntax.Name{Text: rest}
	}
	return source.Find(in.names, n)
}

// canonical returns a text that is the same for expressions that differ only in spelling.
func (f from) canonical(e syntax.Expr) string {
	return syntax.Text(e, func(ref *syntax.ColumnRef) string {
		r, column, err := f.lookup(ref)
		if err != nil {
			return "?" + syntax.QuoteName(ref.Name.Text)
		}
		return r.canonical(column)
	})
}

func (r *relation) canonical(column int) string {
	if places := r.KeyColumns(); column >= len(r.Columns) && r.names[column] == source.RowKey && len(places) == 1 {
		column = places[0]
	}
	return fmt.Sprintf("%d.%s", r.number, r.part(column))
}

// ref is an expression that names a column.
func (r *relation) ref(column int, at syntax.Pos) syntax.Expr {
	return &syntax.ColumnRef{Pos: at, Of: syntax.Name{Text: r.name.Text, Quoted: true, Pos: at},
		Name: syntax.Name{Text: r.names[column], Quoted: true, Pos: at}}
}

// resolver resolves columns in rows that start at an offset in the joined row.
func (f from) resolver(begin int) func(syntax.Expr) (expr.Compiled, bool, error) {
	return func(e syntax.Expr) (expr.Compiled, bool, error) {
		ref, ok := e.(*syntax.ColumnRef)
		if !ok {
			return expr.Compiled{}, false, nil
		}
		r, column, err := f.lookup(ref)
		if err != nil {
			return expr.Compiled{}, false, err
		}
		return expr.Column(r.offset-begin+r.used.place(r.part(column), 1), r.all[column].Type), true, nil
	}
}

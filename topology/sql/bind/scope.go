package bind

import (
	"cmp"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/rel"

	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// scope holds the names of one level of a query. A nil scope has none.
type scope struct {
	parent *scope
	from   *from // may be nil
	with   []*commonTable

	selection *selection // nil outside the clauses of a SELECT
	clause    clause     // the one that is being bound
}

// clause is a place for expressions, with the kinds of calls that it allows.
type clause struct {
	name                      string
	aggregates, windows, sets bool
	aliases                   bool // it sees the aliases of SELECT
}

// relation is a named item of FROM.
type relation struct {
	name     syntax.Name
	original string // the name that an alias hides
	schema   string // "" with an alias, or if it is unknown
	bare     bool   // FROM names it without a schema
	fields   []field
	key      []*column // the primary key, if it is a table
	scalar   bool      // it is a function with one column, which its name also stands for
	nullable bool      // an outer join may pad it
	expanded func()    // see Relation
}

// field is a name of a column.
type field struct {
	name   string
	column *column
	of     *relation // nil for a column that USING has merged
	pseudo bool      // * omits it
}

func (f field) at(pos syntax.Pos, s *scope) *variable {
	return &variable{Pos: pos, column: f.column, label: f.name, of: f.of, scope: s}
}

// star returns the fields that * stands for.
func star(fields []field, pos syntax.Pos, s *scope) (all []syntax.Expr) {
	for _, f := range fields {
		if f.of != nil && f.of.expanded != nil {
			f.of.expanded()
		}
		if !f.pseudo {
			all = append(all, f.at(pos, s))
		}
	}
	return all
}

// owner returns the scope whose FROM has a column, or nil.
func (s *scope) owner(c *column) *scope {
	for s != nil && (s.from == nil || !s.from.has(c)) {
		s = s.parent
	}
	return s
}

// spelling returns the name that an identifier declares.
func (b *binder) spelling(n syntax.Name) string {
	if n.Quoted || !b.postgres() {
		return n.Text
	}
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, n.Text)
}

// matching returns the candidates that n refers to. Those with its exact spelling hide the others.
func matching[T any](b *binder, n syntax.Name, candidates []T, nameOf func(T) string) []T {
	if !b.spend(len(candidates) / 16) {
		return nil
	}
	var exact, others []T
	spelling := b.spelling(n)
	for _, c := range candidates {
		if name := nameOf(c); name == spelling {
			exact = append(exact, c)
		} else if n.Matches(name) {
			others = append(others, c)
		}
	}
	if exact != nil {
		return exact
	}
	return others
}

// fieldsNamed prefers declared columns to pseudocolumns.
func (b *binder) fieldsNamed(n syntax.Name, fields []field) []field {
	for _, pseudo := range []bool{false, true} {
		found := matching(b, n, fields, func(f field) string {
			if f.pseudo != pseudo {
				return ""
			}
			return f.name
		})
		if found != nil {
			return found
		}
	}
	if generated, ok := b.generatedName(n); ok {
		return b.fieldsNamed(generated, fields)
	}
	return nil
}

// relationNamed returns nil if there is none. As in release 0.3.0, public.t also means what FROM calls t, whatever its schema.
func (b *binder) relationNamed(schema, n syntax.Name, s *scope) (*relation, *scope) {
	r, owner := b.relationAmong(n, s, func(r *relation) bool { return schema.Text == "" || r.schema == "" || schema.Matches(r.schema) })
	if r == nil && schema.Matches("public") {
		return b.relationAmong(n, s, func(r *relation) bool { return r.bare })
	}
	return r, owner
}

func (b *binder) relationAmong(n syntax.Name, s *scope, fits func(*relation) bool) (*relation, *scope) {
	for ; s != nil; s = s.parent {
		if s.from == nil {
			continue
		}
		found := matching(b, n, s.from.relations, func(r *relation) string {
			if !fits(r) {
				return ""
			}
			return r.name.Text
		})
		if len(found) > 1 && found[0].name.Text == found[1].name.Text && found[0].schema != found[1].schema {
			b.refuse(ambiguousAlias, n.Pos, "%s is a table of two schemas here; write its schema, or give it an alias", syntax.QuoteName(n.Text))
		}
		if found != nil {
			return found[0], s
		}
	}
	return nil, nil
}

// qualifiedTable returns the relation that a.b means as schema.table, or nil. The parser cannot tell that from table.column.
func (b *binder) qualifiedTable(ref *syntax.ColumnRef, s *scope) (*relation, *scope) {
	if ref.Of.Text == "" || ref.Schema.Text != "" {
		return nil, nil
	}
	if columns, _ := b.lookup(ref, s); columns == nil {
		if r, owner := b.relationNamed(ref.Of, ref.Name, s); r != nil && r.schema != "" {
			return r, owner
		}
	}
	return nil, nil
}

// lookup returns the columns that a name may mean, from the innermost scope that has any.
func (b *binder) lookup(ref *syntax.ColumnRef, s *scope) ([]field, *scope) {
	if ref.Of.Text != "" {
		if r, owner := b.relationNamed(ref.Schema, ref.Of, s); r != nil {
			return b.fieldsNamed(ref.Name, r.fields), owner
		}
		return nil, nil
	}
	for ; s != nil; s = s.parent {
		if s.from == nil {
			continue
		}
		if found := b.fieldsNamed(ref.Name, s.from.fields); found != nil {
			return found, s
		}
	}
	return nil, nil
}

func (b *binder) columnRef(ref *syntax.ColumnRef, s *scope) syntax.Expr {
	found, owner := b.lookup(ref, s)
	if len(found) == 1 {
		return found[0].at(ref.Pos, owner)
	}
	if e := b.ksqlName(ref, s); e != nil {
		return e
	}
	if len(found) > 1 {
		b.report(ambiguous(ref.Name, found[0], found[1]))
		return null(ref.Pos)
	}
	if r, owner := b.qualifiedTable(ref, s); r != nil {
		return b.wholeRow(r, ref.Pos, owner)
	}
	if r, owner := b.relationNamed(syntax.Name{}, ref.Name, s); r != nil && ref.Of.Text == "" {
		return b.wholeRow(r, ref.Pos, owner)
	}
	if f := syntax.ValueFunction(ref); f != nil {
		return f
	}
	if b.spend(maxWork / maxErrors) { // the search for similar names is slow
		b.report(b.noColumn(ref, s))
	}
	return null(ref.Pos)
}

// wholeRow returns the value of a relation's name.
func (b *binder) wholeRow(r *relation, pos syntax.Pos, owner *scope) (e syntax.Expr) {
	b.spend(len(r.fields))
	switch columns := star(r.fields, pos, owner); {
	case r.scalar:
		e = columns[0]
	case r.nullable && len(columns) > 0:
		padded := rel.And(mapped(columns, func(c syntax.Expr) syntax.Expr { return &syntax.IsNull{Pos: pos, X: c} })...)
		e = &syntax.Case{Pos: pos, Whens: []syntax.When{{If: padded, Then: null(pos)}}, Else: structOf(pos, columns)}
	default:
		e = structOf(pos, columns)
	}
	b.names[e] = r.name.Text
	return e
}

func ambiguous(n syntax.Name, first, second field) error {
	if first.of == nil || second.of == nil || first.of == second.of {
		return syntax.Codef(ambiguousColumn, n.Pos,
			"there are several columns %s; give them different names with AS", syntax.QuoteName(n.Text))
	}
	return syntax.Codef(ambiguousColumn, n.Pos, "both %[1]s and %[2]s have %[3]s; write %[1]s.%[3]s or %[2]s.%[3]s",
		syntax.QuoteName(first.of.name.Text), syntax.QuoteName(second.of.name.Text), syntax.QuoteName(n.Text))
}

// relations lists those of s and its parents.
func (s *scope) relations() (all []*relation) {
	for ; s != nil; s = s.parent {
		if s.from != nil {
			all = append(all, s.from.relations...)
		}
	}
	return all
}

func (b *binder) noColumn(ref *syntax.ColumnRef, s *scope) error {
	searched := s.relations()
	if ref.Of.Text != "" {
		r, _ := b.relationNamed(ref.Schema, ref.Of, s)
		if r == nil && ref.Schema.Text != "" {
			return syntax.Codef(undefinedTable, ref.Pos, "there is no table %s.%s at this place", ref.Schema.Text, ref.Of.Text)
		} else if r == nil {
			return b.noRelation(ref.Of, s)
		}
		searched = []*relation{r}
	} else if s.selection != nil && s.selection.aliased(ref.Name) != nil {
		return syntax.Codef(undefinedColumn, ref.Pos, "there is no column %s: that alias is not known here; repeat its expression",
			syntax.QuoteName(ref.Name.Text))
	}
	var where, known []string
	for _, r := range searched {
		if name := cmp.Or(r.original, r.name.Text); name != "" {
			where = append(where, syntax.QuoteName(name))
		}
		known = append(known, mapped(r.fields, func(f field) string { return f.name })...)
	}
	err := syntax.Errors(source.NoColumn(ref.Name, cmp.Or(strings.Join(where, " or "), "this query"), known))[0]
	err.Code = undefinedColumn
	return err
}

func (b *binder) noRelation(n syntax.Name, s *scope) error {
	var known []string
	for _, r := range s.relations() {
		if n.Matches(r.original) {
			return syntax.Codef(undefinedTable, n.Pos, "%s is called %s here", syntax.QuoteName(r.original), syntax.QuoteName(r.name.Text))
		}
		if b.fieldsNamed(n, r.fields) != nil {
			return syntax.Codef(undefinedTable, n.Pos, "%s is a column; write -> for a field of it", syntax.QuoteName(n.Text))
		}
		known = append(known, r.name.Text)
	}
	return syntax.Codef(undefinedTable, n.Pos, "there is no stream or table %s at this place%s", syntax.QuoteName(n.Text),
		syntax.DidYouMean(n.Text, known))
}

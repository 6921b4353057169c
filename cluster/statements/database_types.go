package statements

import (
	"cmp"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// withoutRules returns why a stored plan must have the types of release 0.3.0, or nil.
func (r *resolver) withoutRules() error {
	if r.asStored {
		return errors.New("it continues a query of release 0.3.0")
	}
	return r.ports.KnowDatabaseTypes()
}

// inUseAs reports whether queries read a column of an existing declaration with the type t. Another type would cost them their state.
func (b *binder) inUseAs(s *sql.Source, column string, t row.Type) bool {
	stored := cmp.Or(b.before, b.draft)
	was := stored.sources[fold(s.Name)]
	return was != nil && was.Topic == s.Topic && len(stored.users(was.Name)) > 0 &&
		slices.ContainsFunc(was.Columns, func(c sql.Column) bool { return c.Name == column && c.Type.Identical(t) })
}

// gateCapturedTypes gives a captured table the types of release 0.3.0 while a node would misread those of its database, or queries
// depend on them.
func (b *binder) gateCapturedTypes(s *sql.Source) {
	unknown, remedy := b.ports.KnowDatabaseTypes(), "drop its views, and declare it again"
	if unknown != nil {
		remedy = "declare it again when the upgrade of the cluster is complete"
	}
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		earlier := debezium.WithoutRules(c.Type)
		if earlier.Identical(c.Type) || unknown == nil && !b.inUseAs(s, c.Name, earlier) {
			continue
		}
		if s.Columns[i].Type = earlier; expr.DiffersFromBytes(c.Type) {
			b.remark("warning: %s has the types of release 0.3.0, so its comparisons may differ from the database's; %s", called(*s), remedy)
		}
	}
}

// gateWrittenTypes does the same for the types that a declaration names.
func (b *binder) gateWrittenTypes(s *sql.Source) error {
	unknown := b.ports.KnowDatabaseTypes()
	for i, c := range s.Columns {
		switch earlier, exists := expr.WithoutRules(c.Type); {
		case unknown != nil && c.TimeUnit != "":
			return notYet{withState(notSupported, unknown)}
		case !expr.HasRules(c.Type):
		case !exists && unknown != nil:
			return notYet{withState(notSupported, unknown)}
		case unknown != nil || b.inUseAs(s, c.Name, earlier):
			s.Columns[i].Type = earlier
		}
	}
	return nil
}

// warnOfInexact notes where a plan may differ from the database of its tables, and returns those warnings. A SELECT that ends checks
// its values as it runs, so only a continuous query is warned of what depends on them.
func (b *binder) warnOfInexact(p *rel.Plan, scope expr.Scope, continuous bool) ([]string, error) {
	warnings, err := rel.Inexact(p, scope, continuous)
	if err != nil {
		return nil, err
	}
	literals, err := (&resolver{binder: b}).doubter().comparesLiterals(p, scope)
	if literals {
		warnings = append(warnings, rel.LiteralWarning)
	}
	b.warnOfTypes(warnings)
	return warnings, err
}

// noteMySQLMeanings is for a plan that MySQL could run too, and returns its notes. They are no warnings, since the result is right in the
// statement's dialect.
func (r *resolver) noteMySQLMeanings(statement string, p *rel.Plan, scope expr.Scope) ([]string, error) {
	if rel.DatabasesOf(p.Root, r.doubter().databases) != rel.MySQL {
		return nil, nil
	}
	notes, err := rel.MySQLMeanings(statement, p, scope)
	r.remarkAll(notes)
	return notes, err
}

func (b *binder) remarkAll(notes []string) {
	for _, note := range notes {
		b.remark("%s", note)
	}
}

func (b *binder) warnOfTypes(warnings []string) {
	for _, w := range warnings {
		b.remark("warning: %s", w)
	}
}

package statements

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Catalog returns PostgreSQL's catalog as the caller of a request sees it.
func (e *Engine) Catalog(r Request) *pgcatalog.Catalog {
	c, _ := e.catalog()
	return e.binder(e.requester(r.Who), e.sampler(e.ctx), c, r).systemCatalog()
}

func (b *binder) systemCatalog() *pgcatalog.Catalog {
	if b.system == nil {
		b.system = pgcatalog.New(b.catalogSession(), b.relations)
	}
	return b.system
}

// sessionScope is the scope of a statement that is not stored. Its clock stands still. Listing the catalog's functions takes
// time, which a key look-up saves.
func (b *binder) sessionScope(withSystem bool) expr.Scope {
	nowMs := b.ports.Now().UnixMilli()
	s := expr.Scope{Dialect: b.dialect, Functions: b.config.Functions, Zone: b.request.Session.Zone, Now: func() int64 { return nowMs }}
	s.Interrupted, s.Workspace = b.sampler.ctx.Err, expr.NewWorkspace(planningHold(b.sampler.ctx))
	s.Times = b.dialectPrecision()
	if withSystem && b.dialect == syntax.Postgres {
		s.Functions = slices.Concat(s.Functions, b.systemCatalog().Functions())
	}
	return s
}

// relations lists what the principal may describe.
func (b *binder) relations() (all []pgcatalog.Relation) {
	sources := slices.DeleteFunc(b.draft.allSources(), func(s *source) bool { return !b.seesSource(s) })
	undeclared, err := b.undeclaredSources()
	abortIfFull(b.sampler.ctx, err)
	for _, s := range undeclared {
		sources = append(sources, &source{Source: s, Inferred: true})
	}
	listed := map[tableName]*source{}
	for _, bare := range []bool{true, false} { // a bare name hides a qualified one
		for _, s := range sources {
			name := b.qualifiedName(s)
			other := listed[name]
			if bare != (s.fullName() == name.Name) || other != nil && other.Topic == s.Topic {
				continue
			} else if other != nil {
				name = tableName{publicSchema, s.Topic}
			}
			r := b.relationOf(s)
			r.Schema, r.Name, r.Qualified = name.Schema, name.Name, !bare && other == nil
			all, listed[name] = append(all, r), s
		}
	}
	return all
}

func (b *binder) relationOf(s *source) pgcatalog.Relation {
	r := pgcatalog.Relation{
		Name: s.Name, Kind: s.relationKind(), Owner: s.owner.Name, Details: s.details(),
		Readable: s.plainView() || b.may(access.Read, s.resource()),
		Writable: s.View == nil && !sqlsource.HasActorStates(s.Source) && b.may(access.Write, s.resource()),
	}
	for i, c := range visibleColumns(s.Source) {
		if r.Columns = append(r.Columns, c.Column); c.Key && s.Table {
			r.Key = append(r.Key, i)
		}
	}
	if len(r.Key) > 1 {
		orderKey(s, &r)
	}
	switch {
	case s.Inferred && hasOrigin(s.Source):
		r.Options = []string{externalOption}
	case !b.seesStatement(s):
	case r.Kind == pgcatalog.Table:
		r.Options = tableOptions(s)
	default:
		r.Definition = s.Statement
		if s.View == nil {
			break
		}
		if v, err := s.statement(); err == nil {
			r.Definition, r.Reads, r.Options = viewQuery(v, s.ColumnNames()), b.draft.namesOf(s.View.Reads), relationOptions(v.With)
		}
	}
	return r
}

// orderKey lists the key's columns as PRIMARY KEY (b, a) does. The records have them in the order of the columns.
func orderKey(s *source, r *pgcatalog.Relation) {
	if c := parseCreate(s.Statement); c != nil {
		place := func(at int) int {
			return slices.IndexFunc(c.KeyOrder, func(n syntax.Name) bool { return n.Matches(r.Columns[at].Name) })
		}
		slices.SortStableFunc(r.Key, func(a, b int) int { return place(a) - place(b) })
	}
}

func (s *source) relationKind() pgcatalog.Kind {
	switch {
	case s.plainView():
		return pgcatalog.View
	case s.Derived && s.Table:
		return pgcatalog.MaterializedView
	}
	return pgcatalog.Table
}

func (s *source) details() pgcatalog.Details {
	d := pgcatalog.Details{Created: !s.Inferred, Comment: s.Label.Comment, ColumnComments: s.Label.Comments}
	if c := s.Constraints; c != nil {
		d.NotNull, d.Defaults, d.KeyName = c.NotNull, c.Defaults, c.KeyName
		for _, k := range c.Checks {
			d.Checks = append(d.Checks, pgcatalog.Check(k))
		}
	}
	return d
}

// viewQuery returns a query that has the columns of a view, also if the view renames them by a list.
func viewQuery(v *syntax.CreateView, columns []string) string {
	if len(v.Columns) == 0 {
		return v.Query.Text
	}
	var names []string
	for _, name := range columns[:min(len(v.Columns), len(columns))] {
		names = append(names, pgtext.QuoteIdentifier(name))
	}
	query, emit := v.Query.Text, ""
	if v.Query.Emit != syntax.EmitNone {
		at := v.Query.EmitPos.Offset - v.Query.Pos.Offset
		query, emit = query[:at], " "+query[at:]
	}
	return fmt.Sprintf("SELECT * FROM (%s) AS renamed (%s)%s", query, strings.Join(names, ", "), emit)
}

// tableOptions returns what a script of pg_dump needs, beside the columns and the primary key, to declare a stream or a table again.
// If WITH cannot say that, the only option is the whole statement. No server takes that option, so the script fails at this table and
// shows what to run, instead of making a table that differs.
func tableOptions(s *source) []string {
	text := s.statementWithTopic()
	if s.OwnsTopic { // the script creates a topic again
		text = s.Statement
	} else if text == "" {
		text = declaration(s.Source)
	}
	if c := parseCreate(text); c != nil && fitsCreateTable(s) {
		if _, named := written(c, "KAFKA_TOPIC"); !named || !s.Table { // pg_dump adds keys last, which addKey would refuse
			_, hasFormat := written(c, "FORMAT")
			return slices.DeleteFunc(relationOptions(c.With), func(option string) bool { // PostgreSQL takes the script without it
				return strings.EqualFold(option, "key_format=JSON") && hasFineKey(s.Source) && !hasFormat // addKey chooses it anyway
			})
		}
	}
	return []string{"statement=" + text}
}

// fitsCreateTable reports whether PostgreSQL's CREATE TABLE, with the types that the catalog shows, can declare a source.
func fitsCreateTable(s *source) bool {
	keyedStream := !s.Table && len(s.KeyColumns()) > 0
	shownAsJSON := slices.ContainsFunc(s.Columns, func(c sql.Column) bool {
		return c.Type.Nested() && (c.Type.Kind != row.Array || c.Type.Element.Nested())
	})
	return !s.Derived && !keyedStream && !shownAsJSON && s.GraceMs == nil && !isCaptured(s.Source)
}

// relationOptions leaves out the size of a topic, which suits only this cluster. PARTITIONS stays beside KAFKA_TOPIC, because
// without it the topic would not be created.
func relationOptions(with []syntax.Property) (all []string) {
	_, namesTopic := written(&syntax.Create{With: with}, "KAFKA_TOPIC")
	for _, p := range with {
		if name := strings.ToLower(p.Name.Text); name != "replicas" && (name != "partitions" || namesTopic) {
			all = append(all, name+"="+p.Value)
		}
	}
	return all
}

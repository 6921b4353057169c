package statements

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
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
		s := b.request.Session
		s.User, s.UDFs = cmp.Or(s.User, b.owner.Name), b.config.Functions
		b.system = pgcatalog.New(s, b.relations)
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
			if bare != (s.Name == name.Name) || other != nil && other.Topic == s.Topic {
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
		Name: s.Name, Kind: pgcatalog.Table, Owner: s.owner.Name,
		Readable: s.plainView() || b.may(access.Read, s.resource()),
		Writable: s.View == nil && !sqlsource.HasActorStates(s.Source) && b.may(access.Write, s.resource()),
	}
	for i, c := range visibleColumns(s.Source) {
		if r.Columns = append(r.Columns, c.Column); c.Key && s.Table {
			r.Key = append(r.Key, i)
		}
	}
	if s.plainView() {
		r.Kind = pgcatalog.View
	} else if s.Derived && s.Table {
		r.Kind = pgcatalog.MaterializedView
	}
	if r.Kind == pgcatalog.Table || !b.seesStatement(s) {
		return r
	}
	if r.Definition = s.Statement; s.View != nil {
		if query, err := s.query(); err == nil {
			r.Definition, r.Reads = query.Text, s.View.Reads
		}
	}
	return r
}

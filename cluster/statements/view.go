package statements

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// view marks a source as a view. A plain one has only a name and columns, and its query is bound again at each use.
type view struct {
	Materialized bool     `json:"materialized,omitempty"`
	Reads        []string `json:"reads,omitempty"`  // the sources and views that it names, also through plain views
	Digest       string   `json:"digest,omitempty"` // of a plain view: see viewDigest
	Broken       bool     `json:"broken,omitempty"` // the names that it lists would now go to other columns of a captured table
}

func (s *source) plainView() bool    { return s.View != nil && !s.View.Materialized }
func (s *source) materialized() bool { return s.View != nil && s.View.Materialized }

func viewKind(materialized bool) string {
	if materialized {
		return "materialized view"
	}
	return "view"
}

func (s *source) kind() string {
	if s.View != nil {
		return viewKind(s.View.Materialized)
	}
	return kindOf(s.Table)
}

// called names a source in a message.
func (s *source) called() string { return s.kind() + " " + syntax.QuoteName(s.fullName()) }

// shown is called for a source that the principal may not know of.
func (b *binder) shown(s *source) string {
	if !b.seesSource(s) {
		return "a " + s.kind() + " of another user"
	}
	return s.called()
}

// query parses the SELECT of a view.
func (s *source) query() (*syntax.Query, error) {
	st, err := s.statement()
	if err != nil {
		return nil, err
	}
	return st.Query, nil
}

// inlined returns a plain view for the planner. Only listed names are fixed, because * follows a captured table.
func (s *source) inlined(public []string) (*bind.View, error) {
	st, err := s.statement()
	if err != nil {
		return nil, err
	}
	if s.View.Broken || len(st.Columns) > len(s.Columns) {
		return nil, withState(invalidDefinition, fmt.Errorf("the column names of %s no longer fit its table; replace the view", s.called()))
	}
	return &bind.View{Query: st.Query, Columns: s.ColumnNames()[:len(st.Columns)], Public: public}, nil
}

func shortDigest(text string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(text))) }

func (s *source) statement() (*syntax.CreateView, error) {
	all, err := syntax.ParseDialect(s.Statement, syntax.Postgres)
	if len(all) == 1 {
		if c, ok := all[0].(*syntax.CreateView); ok {
			return c, nil
		}
	}
	return nil, fmt.Errorf("the statement of %s cannot be read: %v", s.called(), err)
}

// viewsOn lists the plain views that read a source, directly or not.
func (c *catalog) viewsOn(name string) []*source {
	return slices.DeleteFunc(c.allSources(), func(s *source) bool { return !s.plainView() || !slices.Contains(s.View.Reads, name) })
}

func (b *binder) createView(v *syntax.CreateView) error {
	c := &syntax.Create{Written: v.Written, Table: true, OrReplace: v.OrReplace, IfNotExists: v.IfNotExists, Name: v.Name, With: v.With}
	old, kind := b.draft.sources[fold(v.Name.Text)], viewKind(v.Materialized)
	if done, err := b.admit(c, kind, old); done || err != nil {
		return b.refuse(v.Name.Pos, withState(duplicateTable, err))
	}
	b.dialect, b.step.change = syntax.Postgres, change{operation: "create " + kind, resource: kind, name: v.Name.Text}
	if old != nil {
		b.step.change.operation, v = "replace "+kind, new(*v)
		v.Name.Text, c.Name.Text = old.Name, old.Name
	}
	if v.NoData {
		b.remark("WITH NO DATA has no effect: a materialized view is kept up to date from its creation")
	}
	if v.Materialized {
		return b.derive(v, c, old)
	}
	return b.plainView(v, old)
}

func (b *binder) plainView(v *syntax.CreateView, old *source) error {
	switch {
	case len(v.With) > 0:
		return syntax.Errorf(v.With[0].Name.Pos, "a view has no topic and no state; leave WITH out, or write CREATE MATERIALIZED VIEW")
	case v.Query.Emit != syntax.EmitNone:
		return syntax.Errorf(v.Query.EmitPos, "a view has no EMIT; write it in the SELECT that reads the view")
	}
	if err := b.needCreate(b.step.name.full()); err != nil {
		return err
	}
	r := &resolver{binder: b, mode: declareAlways}
	p, err := bind.Query(v.Query, r.bindEnv())
	if err != nil {
		return err
	}
	s := &source{Source: sql.Source{Name: v.Name.Text}, Statement: v.Text, Derived: true, View: &view{Reads: r.names()}, owner: b.owner}
	if err := b.needName(s, v.Name.Pos); err != nil {
		return err
	}
	if s.Columns, err = viewColumns(v, p); err != nil {
		return err
	}
	if slices.ContainsFunc(s.View.Reads, func(name string) bool { return strings.EqualFold(name, s.Name) }) {
		return syntax.Codef(invalidDefinition, v.Name.Pos, "%s would read itself; give it another name", s.called())
	}
	s.View.Digest = b.draft.viewDigest(s, old, v.Query.Text)
	if users := b.draft.users(s.Name); old != nil && len(users) > 0 && old.View.Digest != s.View.Digest && !b.canRebuild() {
		return withState(hasDependents, fault.New(fault.PolicyViolation, "the queries that read %s (%s) cannot follow a change of it",
			s.called(), b.naming(users)).WithHint("DROP them first, or make the new view under another name"))
	}
	if err := b.viewsFollow(s); err != nil {
		return err
	}
	b.define(s)
	b.say("%s is made", b.asCreated(s).called())
	return b.readersFollow(s)
}

// viewDigest identifies what a plain view means. old is the view that it replaces, or nil. RENAME edits the text of a view and keeps its
// digest. So the same text may later mean other sources, which their keys then tell apart.
func (c *catalog) viewDigest(s, old *source, query string) string {
	if old != nil && slices.Equal(old.ColumnNames(), s.ColumnNames()) && slices.Equal(old.View.Reads, s.View.Reads) {
		if was, err := old.query(); err == nil && was.Text == query {
			return old.View.Digest
		}
	}
	text := fmt.Sprintf("%q %s", s.ColumnNames(), query)
	for _, key := range s.View.Reads {
		if name := c.nameOf(key); name != key {
			text += fmt.Sprintf("\x00%q=%q", name, key)
		}
	}
	return shortDigest(text)
}

func viewColumns(v *syntax.CreateView, p *rel.Plan) (all []sql.Column, _ error) {
	if err := noParameters(v, p); err != nil {
		return nil, err
	}
	if len(v.Columns) > p.Visible {
		return nil, syntax.Errorf(v.Columns[p.Visible].Pos, "there are %d names for %d columns", len(v.Columns), p.Visible)
	}
	for i, c := range p.Root.Columns[:p.Visible] {
		if i < len(v.Columns) {
			c.Name = v.Columns[i].Text
		}
		if slices.ContainsFunc(all, func(other sql.Column) bool { return other.Name == c.Name }) {
			return nil, syntax.Codef(duplicateColumn, v.Name.Pos, "two columns are named %s; rename one with AS", syntax.QuoteName(c.Name))
		}
		c.Type = sqlsource.ResultType(c.Type, p.Times)
		all = append(all, sql.Column{Column: c})
	}
	return all, nil
}

func noParameters(st syntax.Statement, p *rel.Plan) error {
	if len(p.Parameters) > 0 {
		return syntax.Codef(undefinedParameter, st.Span().Pos, "a stored query cannot have parameters; write their values")
	}
	return nil
}

// viewsFollow rejects the replacement of a source if that would break a plain view or change its columns, as it may with *. It also
// updates what those views read.
func (b *binder) viewsFollow(next *source) error {
	if b.rebuilds != nil { // the names of its columns stay, and their types follow the database
		return nil
	}
	after := b.draft.draft()
	after.redefine(new(*next))
	for _, v := range b.draft.viewsOn(next.Name) {
		was, _, _ := b.rebind(v, b.draft)
		columns, reads, err := b.rebind(v, after)
		same := func(a, b row.Column) bool { return a.Name == b.Name && a.Type.Equal(b.Type) }
		if err != nil || !slices.EqualFunc(was, columns, same) {
			return withState(hasDependents, fault.New(fault.PolicyViolation, "%s reads %s, and would break or get other columns",
				b.shown(v), next.called()).WithHint("DROP that first"))
		}
		updated := *v
		updated.View = &view{Reads: reads, Digest: v.View.Digest}
		b.draft.sources[fold(v.Name)] = &updated
	}
	return nil
}

// rebind returns what a plain view selects and reads in a catalog.
func (b *binder) rebind(v *source, in *catalog) (columns []row.Column, reads []string, _ error) {
	query, err := v.query()
	if err != nil {
		return nil, nil, err
	}
	r := &resolver{binder: b.engine.binder(b.requester, b.sampler, in, Request{}), mode: declareNever, unchecked: true}
	r.dialect, r.public = syntax.Postgres, r.publicNames(in, v.View.Reads)
	p, err := bind.Query(query, r.bindEnv())
	if err != nil {
		return nil, nil, err
	}
	return p.Root.Columns[:p.Visible], r.names(), nil
}

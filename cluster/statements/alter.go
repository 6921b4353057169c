package statements

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (b *binder) alter(a *syntax.Alter) error {
	if a.Object == "SCHEMA" {
		if b.existingSchema(a.Name) == "" {
			return b.refuse(a.Name.Pos, noSchema(a.Name))
		}
		return b.keepOwner(a.Owner, cmp.Or(b.draft.schema(a.Name), &namespace{}).owner, "schema "+syntax.QuoteName(a.Name.Text))
	}
	if a.IfExists && b.lookUp(a.Name) == nil {
		b.say("there is no %s %s", strings.ToLower(a.Object), syntax.QuoteName(a.Name.Text))
		return nil
	}
	kind := a.Object
	if kind == "TABLE" { // as in PostgreSQL, it stands for any relation
		kind = ""
	}
	s, err := b.existing(a.Name, kind)
	if err != nil {
		return err
	}
	if a.Owner.Text != "" {
		return b.keepOwner(a.Owner, s.owner, s.called())
	}
	if a.Key != "" && hasOrigin(s.Source) && s.Table {
		return b.expectKey(s, a.Key)
	}
	b.step.change = change{operation: "alter " + s.kind(), resource: s.kind(), name: s.fullName()}
	if err := cmp.Or(b.needSource(s), b.knowLabels()); err != nil {
		return err
	}
	if a.Key != "" {
		return b.addKey(s, a.Key)
	}
	return b.refuse(a.NewName.Pos, b.rename(s, a.NewName))
}

// existing returns a declared source of a kind, which is written as in a statement, or is "" for any.
func (b *binder) existing(n syntax.Name, kind string) (*source, error) {
	s := b.lookUp(n)
	if s == nil {
		return nil, b.refuse(n.Pos, withState(undefinedTable, b.noSource(n)))
	}
	if kind != "" && !strings.EqualFold(kind, s.kind()) && !strings.EqualFold(kind, s.listedKind()) {
		return nil, syntax.Codef(wrongKind, n.Pos, "%s is no %s", s.called(), strings.ToLower(kind))
	}
	return s, nil
}

// listedKind is what PostgreSQL's catalog lists a source as.
func (s *source) listedKind() string {
	switch s.relationKind() {
	case pgcatalog.View:
		return viewKind(false)
	case pgcatalog.MaterializedView:
		return viewKind(true)
	}
	return kindOf(true)
}

// keepOwner accepts only the owner that an object has, or that the catalog shows for one without an owner. A query runs with its
// owner's permissions, so nobody may give it away.
func (b *binder) keepOwner(wanted syntax.Name, owner definition.Owner, object string) error {
	user := cmp.Or(b.request.Session.User, b.owner.Name)
	name := cmp.Or(owner.Name, user)
	isUser := !wanted.Quoted && slices.ContainsFunc([]string{"CURRENT_USER", "CURRENT_ROLE", "SESSION_USER"}, wanted.Matches)
	if wanted.Matches(name) || isUser && name == user {
		return nil
	}
	return syntax.Codef(notSupported, wanted.Pos, "%s belongs to the user who has created it, and cannot be given to %s; create it as "+
		"that user, or dump with --no-owner", object, syntax.QuoteName(wanted.Text))
}

func (b *binder) comment(c *syntax.Comment) error {
	if err := b.knowLabels(); err != nil {
		return err
	}
	if c.Object == "SCHEMA" {
		return b.commentOnSchema(c)
	}
	kind := c.Object
	if kind == "COLUMN" {
		kind = ""
	}
	s, err := b.existing(c.Name, kind)
	if err != nil {
		return err
	}
	b.step.change = change{operation: "comment on " + s.kind(), resource: s.kind(), name: s.fullName()}
	if err := b.needSource(s); err != nil {
		return err
	}
	next, names := *s, s.ColumnNames()
	switch at := sqlsource.Find(names, c.Column); {
	case c.Object != "COLUMN":
		next.Label.Comment = c.Comment
	case at < 0 || s.Columns[at].Hidden:
		return syntax.Codef(undefinedColumn, c.Column.Pos, "%s has no column %s", s.called(), syntax.QuoteName(c.Column.Text))
	default:
		next.Label.Comments = with(s.Label.Comments, names[at], c.Comment)
		maps.DeleteFunc(next.Label.Comments, func(column, text string) bool { return text == "" || !slices.Contains(names, column) })
		if len(next.Label.Comments) == 0 {
			next.Label.Comments = nil
		}
	}
	b.draft.put(&next)
	return nil
}

func (b *binder) commentOnSchema(c *syntax.Comment) error {
	s, err := b.storedSchema(c.Name)
	if err != nil {
		return b.refuse(c.Name.Pos, err)
	}
	b.step.change = change{operation: "comment on schema", resource: "schema", name: s.Name}
	b.draft.schemas = with(b.draft.schemas, fold(s.Name), &namespace{Name: s.Name, Comment: c.Comment, owner: s.owner})
	return b.needSchema(s)
}

// refresh waits as FLUSH does, since a materialized view is always being refreshed.
func (b *binder) refresh(r *syntax.Refresh) error {
	s, err := b.existing(r.Name, "MATERIALIZED VIEW")
	if err != nil {
		return err
	}
	name := exactName(s.fullName(), r.Name.Pos)
	return b.flush(&syntax.Flush{Written: r.Written, Names: []syntax.Name{name}, Schemas: []syntax.Name{{Text: publicSchema, Pos: name.Pos}}})
}

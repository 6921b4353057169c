package statements

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// rename gives a source another name in its schema, and edits the statements that have the former one.
func (b *binder) rename(s *source, to syntax.Name) error {
	name := tableName{s.givenName().Schema, to.Text}
	next := s.renamed(name)
	if err := b.mayRename(s, next); err != nil {
		return err
	}
	before := b.draft.draft()
	edited := func(statement string, own bool) string { return before.renamedIn(statement, own, s, name) }
	next.Statement = edited(s.Statement, true)
	b.draft.put(next)
	for _, q := range b.draft.live(func(q *query) bool { return q.writes(s.Name) || slices.Contains(q.inputNames(), s.Name) }) {
		b.draft.update(q, func(q *query) { q.Statement = edited(q.Statement, q.writes(s.Name)) })
	}
	dependents := slices.DeleteFunc(before.allSources(), func(v *source) bool {
		return v.View == nil || !slices.Contains(v.View.Reads, s.Name)
	})
	for _, v := range dependents {
		follower := *v
		follower.Statement = edited(v.Statement, false)
		b.draft.put(&follower)
	}
	for _, v := range dependents {
		_, was, broken := b.rebind(v, before)
		if _, reads, err := b.rebind(b.draft.sources[fold(v.Name)], b.draft); broken == nil && (err != nil || !slices.Equal(was, reads)) {
			return withState(hasDependents, fault.New(fault.PolicyViolation, "%s cannot follow a new name of %s", b.shown(v), s.called()).
				WithHint("give the table an alias in that view, or DROP it first"))
		}
	}
	b.step.change.detail = "renamed to " + name.full()
	b.say("%s is now %s", s.called(), syntax.QuoteName(name.full()))
	b.tellOfKeptTopic(next)
	return nil
}

func (b *binder) mayRename(s, next *source) error {
	name := next.givenName()
	others := b.draft.live(func(q *query) bool {
		return !q.Materialized && (q.writes(s.Name) || slices.Contains(q.inputNames(), s.Name))
	})
	switch holder := b.holderOf(name); {
	case s.Inferred && hasOrigin(s.Source):
		return withState(wrongKind, fault.New(fault.InvalidRequest, "%s has its name from its database or application", s.called()).
			WithHint("create a view of it"))
	case holder != nil && (holder != s || name == s.givenName()): // it may change its letter case
		return nameTaken(name)
	case len(others) > 0: // one of release 0.2.0 is compiled from its text at each start
		return withState(hasDependents, fault.New(fault.PolicyViolation, "%s is read or written by queries that are no materialized views (%s)",
			s.called(), b.naming(others)).WithHint("TERMINATE them first, or use CREATE MATERIALIZED VIEW"))
	case s.plainView():
		if err := b.needCreate(name.full()); err != nil {
			return err
		}
	}
	return cmp.Or(b.needSchemaOfUser(name.Schema), b.checkName(next))
}

// renamedIn returns a stored statement with another name for a source of the catalog. With own, it is the statement that defines it.
func (c *catalog) renamedIn(statement string, own bool, s *source, to tableName) string {
	all, err := syntax.ParseDialect(statement, syntax.Postgres)
	if err != nil || len(all) != 1 { // a declaration of the dialect ksql, whose name nothing reads again
		return statement
	}
	parts := []string{spelling(syntax.Name{Text: to.Schema, Quoted: true}), spelling(syntax.Name{Text: to.Name, Quoted: true})}
	return syntax.ReplaceTables(all[0], func(n syntax.Name, read bool) []string {
		if read && c.withName(*cmp.Or(n.Schema, &syntax.Name{}), n) == s || !read && own {
			return parts
		}
		return nil
	})
}

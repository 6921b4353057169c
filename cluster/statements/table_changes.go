package statements

// A declaration stores the shape that its table had when the two were last compared. When the connector reports another, the database is
// asked for the table's columns, and the declaration takes them. Its views are then outdated: see rebuild.go.

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// currentShape combines the shapes of a topic's tables. "" means unknown. It also changes when an upgrade is finished, because only then
// do declarations follow.
func (e *Engine) currentShape(tables []capturestate.Table) (shape string) {
	for _, t := range tables {
		if t.Shape == "" && !t.Dropped && t.Name != "" {
			return ""
		}
		shape += t.Shape
	}
	if shape == "" {
		return ""
	}
	return shortDigest(fmt.Sprint(shape, e.ports.KnowDatabaseTypes() == nil))
}

// changedShapes returns the shapes that a declaration has not been compared with, by topic.
func (e *Engine) changedShapes(ctx context.Context) map[string]string {
	l, shapes := e.lineage(nil), map[string]string{}
	if len(l.captured) == 0 || l.of.unreadable() != nil {
		return nil
	}
	for topic, tables := range e.captureStates(ctx) {
		for _, s := range l.captured[topic] {
			if shape := e.currentShape(tables); shape != "" && shape != s.Shape && tables[0].State == capturestate.Running {
				shapes[topic] = shape
			}
		}
	}
	return shapes
}

// followTables compares the declarations whose tables have changed with their databases.
func (e *Engine) followTables(ctx context.Context) error {
	if len(e.changedShapes(ctx)) == 0 {
		return nil
	}
	return e.change(ctx, func(draft *catalog) error {
		shapes := e.changedShapes(ctx)
		if len(shapes) == 0 { // another node was faster
			return nil
		}
		b := e.binder(e.requester(engineCaller), e.sampler(ctx), draft, Request{})
		tables, complete := b.capturedTables(0) // after the draft was read, so that it cannot undo a newer description
		for _, s := range draft.allSources() {
			if shape := shapes[s.Topic]; shape != "" && shape != s.Shape && isCaptured(s.Source) {
				if i := slices.IndexFunc(tables, func(t CapturedTable) bool { return t.Topic == s.Topic }); i >= 0 && !tables[i].Stale {
					b.followTable(s, tables[i], shape)
				} else if complete { // its transforms drop the sample
					compared := *s
					compared.Shape, draft.sources[fold(s.Name)] = shape, &compared
				}
			}
		}
		return ctx.Err()
	})
}

// followTable gives a declaration the columns of its table, or stores why the two differ.
func (b *binder) followTable(s *source, t CapturedTable, shape string) {
	next := *s
	changed := next.observe(t.Columns, describedType, s.Seen == nil || s.Doubts == nil) // records tell less than the first description
	followed := withColumns(s.Source, t.Columns, changed)
	next.Shape, next.Differs, next.Origin = shape, "", t.origin()
	change := difference(s.Source, followed, func(name string) bool { return hasColumn(followed, name) })
	switch err := cmp.Or(t.Err, followed.Check(b.formats)); {
	case s.listsColumns():
		next.Absent = s.absentColumns(t)
		next.Differs = s.misfit(t.Columns, changed, "declare it again")
	case err != nil:
		next.Differs = "cannot follow the table: " + err.Error()
	case b.config.Headless == "" && b.ports.KnowDatabaseTypes() == nil:
		if next.Source = followed; s.Inferred {
			next.Statement = declaration(followed)
		}
		next.observe(t.Columns, describedType, true)
	case change == "":
	case b.config.Headless != "":
		next.Differs = "is fixed by the node's file, and the table " + change + "; write a new CREATE TABLE for it there"
	default:
		next.Differs = "waits for the end of the cluster's upgrade, and the table " + change
	}
	next.compareWith(t)
	if len(encode(&body{Source: &next})) > definition.MaxBytes { // it would fail the change for all other tables too
		next = *s
		next.Shape, next.Differs = shape, "is too large to follow the table; list only the columns that are needed"
	}
	b.redeclare(&next)
}

// listsColumns reports whether a declaration's author has chosen its columns.
func (s *source) listsColumns() bool {
	if s.Inferred {
		return false
	}
	for _, dialect := range []syntax.Dialect{syntax.Postgres, syntax.KSQL} {
		if all, err := syntax.ParseDialect(s.Statement, dialect); err == nil && len(all) == 1 {
			c, ok := all[0].(*syntax.Create)
			return !ok || len(c.Columns) > 0
		}
	}
	return true
}

// withColumns returns a declaration with the described columns. Those that have not changed keep the types of release 0.3.0.
func withColumns(declared sql.Source, described []sql.Column, changed []string) sql.Source {
	next := declared
	next.Columns = slices.Clone(described)
	for i, c := range next.Columns {
		if was, ok := columnNamed(declared, c.Name); ok && !debezium.TypeChanged(was.Type, c.Type) && !slices.Contains(changed, c.Name) {
			next.Columns[i].Type = was.Type
		}
	}
	return next
}

// redeclare stores a captured table's declaration whatever becomes of its plain views, and updates their columns.
func (b *binder) redeclare(next *source) {
	key := fold(next.Name)
	next.Label = b.draft.sources[key].Label
	if reflect.DeepEqual(b.draft.sources[key].Columns, next.Columns) {
		b.draft.sources[key] = next
		return
	}
	before := b.draft.draft()
	b.draft.sources[key] = next
	for _, v := range b.draft.viewsOn(next.Name) {
		was, _, _ := b.rebind(v, before)
		columns, _, err := b.rebind(v, b.draft)
		st, unreadable := v.statement()
		if err != nil || unreadable != nil { // each use of the view reports it
			continue
		}
		updated := *v
		updated.View, updated.Columns = new(*v.View), nil
		for i, c := range columns {
			if i < len(st.Columns) {
				updated.View.Broken = updated.View.Broken || i < len(was) && was[i].Name != c.Name
				c.Name = st.Columns[i].Text
			}
			updated.Columns = append(updated.Columns, sql.Column{Column: c})
		}
		b.draft.sources[fold(v.Name)] = &updated
	}
}

// pendingChange reports that the table of a topic has changed, and has not been compared with its declarations yet.
func (e *Engine) pendingChange(ctx context.Context, l *lineage, topic string) []problem {
	for _, s := range l.captured[topic] {
		if shape := e.reportedShape(ctx, topic); s.Shape != "" && shape != "" && shape != s.Shape {
			return []problem{{topic: topic, declaration: s, what: "has yet to follow a change of the table"}}
		}
	}
	return nil
}

// declarationProblems lists the named declarations that differ from their tables. Other readers of their topics are not affected.
func (c *catalog) declarationProblems(names ...string) (all []problem) {
	for _, name := range names {
		if s := c.sources[fold(name)]; s != nil && s.Differs != "" {
			all = append(all, problem{topic: s.Topic, declaration: s, what: s.Differs})
		}
	}
	return all
}

func columnNamed(s sql.Source, name string) (row.Column, bool) {
	for _, c := range s.Columns {
		if c.Name == name {
			return c.Column, true
		}
	}
	return row.Column{}, false
}

func hasColumn(s sql.Source, name string) bool {
	_, ok := columnNamed(s, name)
	return ok
}

func keyNames(s sql.Source) string {
	var names []string
	for _, i := range s.KeyColumns() {
		names = append(names, strings.ToLower(s.Columns[i].Name))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

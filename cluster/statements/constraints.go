package statements

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// declareConstraints checks the constraints of a declaration, and returns those to store, or nil. Release 0.3.0 would ignore them, so they
// wait until no node has it.
func (b *binder) declareConstraints(c *syntax.Create, s sql.Source) (*mutation.Constraints, error) {
	constraints, notes := mutation.Declared(c, b.dialect)
	for _, note := range notes {
		b.remark("%s", note)
	}
	if constraints == nil {
		return nil, nil
	}
	if unknown := b.ports.KnowDatabaseTypes(); unknown != nil && constraints.Restricts() {
		return nil, notYet{withState(notSupported, unknown)}
	} else if unknown != nil {
		return nil, nil
	}
	if !constraints.Restricts() {
		return constraints, nil
	}
	if isCaptured(s) {
		b.remark("the constraints of %s are not enforced: only its database writes it", called(s))
		return nil, nil
	}
	if writers := b.draft.live(func(q *query) bool { return q.Named == "" && q.writes(s.Name) }); len(writers) > 0 {
		return nil, syntax.Codef(notSupported, c.Name.Pos, "a query writes into %s (%s), and would not apply NOT NULL, DEFAULT or CHECK; "+
			"TERMINATE it first", called(s), b.naming(writers))
	}
	r, scope := &resolver{binder: b}, b.writeScope()
	scope.MisreadConstant = r.warnOfMisreading
	return constraints.Checked(s, r.env(), scope, c.Name.Pos)
}

// constraintsOf may return nil.
func (b *binder) constraintsOf(s sql.Source) *mutation.Constraints {
	if declared := b.draft.sources[fold(s.Name)]; declared != nil && declared.Topic == s.Topic {
		return declared.Constraints
	}
	return nil
}

// target returns the builder of a source's rows for one statement.
func (r *resolver) target(s sql.Source, at syntax.Pos) (*mutation.Target, error) {
	env := r.env()
	env.TruncatedKey = func(key sql.Column, _ syntax.Pos) error {
		r.warnOfTruncatedKey(key)
		return nil
	}
	t, err := mutation.NewTarget(s, r.constraintsOf(s), env, r.rowScope(), at)
	if declared := r.draft.sources[fold(s.Name)]; err == nil && declared != nil {
		t.Dropped = slices.DeleteFunc(slices.Clone(declared.Dropped), func(name string) bool { return r.draft.declaresField(s.Topic, name) })
	}
	return t, err
}

// declaresField reports whether any source of a topic has a column, so that its values are still in use.
func (c *catalog) declaresField(topic, name string) bool {
	for _, s := range c.sources {
		if s.Topic == topic && s.hasColumn(name) {
			return true
		}
	}
	return false
}

// rowScope is writeScope for the values and constraints of written rows.
func (b *binder) rowScope() expr.Scope {
	scope := b.writeScope()
	scope.Inexact = misreadingWarner(func(text string) { b.remark(warningPrefix+"%s", text) })
	return scope
}

// writeScope is the session's scope. All its uses within a statement agree on the time.
func (b *binder) writeScope() expr.Scope {
	if b.step.scope == nil {
		b.step.scope = new(b.sessionScope(true))
	}
	return *b.step.scope
}

package mutation

// Each writer compiles DEFAULT and CHECK in its own time zone. A constant must not depend on that, so it is stored with the offset that
// it had for CREATE, as in PostgreSQL. In Berlin:
//
//	CHECK (at >= '2024-01-01')
//	CHECK (at >= '2024-01-01 00:00:00+01')

import (
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Checked compiles the constraints of a declaration in its session's scope, and returns them as they are to be stored.
func (c *Constraints) Checked(s source.Source, env source.Env, scope expr.Scope, at syntax.Pos) (*Constraints, error) {
	t, err := NewTarget(s, nil, env, scope, at)
	if err != nil {
		return nil, err
	}
	// settled returns text, which is the only expression of a constraint.
	settled := func(text string, only *Constraints) (string, error) {
		times := map[int][2]string{} // as written and with the zone, by offset
		t.scope.Literal = func(at syntax.Pos, written string, of row.Type, v row.Value) {
			if scope.Literal != nil {
				scope.Literal(at, written, of, v)
			}
			if delete(times, at.Offset); hasZone(of) {
				times[at.Offset] = [2]string{written, string(pgtext.Append(nil, of, v, scope.Zone))}
			}
		}
		only.Dialect = c.Dialect
		err := expr.Interruptible(func() error { return t.constrain(only) })
		for _, offset := range slices.Backward(slices.Sorted(maps.Keys(times))) {
			text = text[:offset] + strings.Replace(text[offset:], times[offset][0], times[offset][1], 1)
		}
		return text, err
	}
	next := *c
	next.Defaults, next.Checks = maps.Clone(c.Defaults), slices.Clone(c.Checks)
	for _, column := range slices.Sorted(maps.Keys(c.Defaults)) {
		text := c.Defaults[column]
		if next.Defaults[column], err = settled(text, &Constraints{Defaults: map[string]string{column: text}}); err != nil {
			return nil, err
		}
	}
	for i, k := range c.Checks {
		if next.Checks[i].Condition, err = settled(k.Condition, &Constraints{Checks: []Check{k}}); err != nil {
			return nil, err
		}
	}
	return &next, nil
}

func hasZone(t row.Type) bool {
	return t.Kind == row.Timestamp && t.Postgres != "timestamp" || t.Kind == row.Array && hasZone(*t.Element)
}

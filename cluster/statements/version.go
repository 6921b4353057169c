package statements

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
)

// oldestVersion returns the version of the earliest build that understands a body.
func (b *body) oldestVersion() int {
	switch s, q := b.Source, b.Query; {
	case s != nil && (s.View != nil || needsPlans(s.Source)), q != nil && q.Planner != 0:
		return plannedVersion
	case q != nil && (q.Revision > 0 || q.Settings != settings{}):
		return revisedVersion
	}
	return bodyVersion
}

// needsPlans reports whether a build without the relational planner would misread a source.
func needsPlans(s sql.Source) bool {
	return s.GraceMs != nil || s.Session || s.KeyFormat == sqlsource.DebeziumFormat || s.ValueFormat == sqlsource.DebeziumFormat ||
		sqlsource.HasActorStates(s) || slices.ContainsFunc(s.Columns, func(c sql.Column) bool { return c.Hidden || isNewType(c.Type) })
}

func isNewType(t row.Type) bool {
	return t.Rules != nil || t.Kind == row.Numeric || t.Kind == row.Interval || t.Kind == row.JSON || t.Micros ||
		t.Element != nil && isNewType(*t.Element) ||
		slices.ContainsFunc(t.Fields, func(f row.Column) bool { return isNewType(f.Type) })
}

// needsPlans reports whether a draft adds a source that needs the relational planner.
func (c *catalog) needsPlans(was *catalog) bool {
	return slices.ContainsFunc(differing(was.sources, c.sources), func(key string) bool {
		return (&body{Source: c.sources[key]}).oldestVersion() == plannedVersion
	})
}

// knowPlans returns an error while a node lacks the relational planner. A headless file waits for that node.
func (b *binder) knowPlans() error {
	if err := b.ports.KnowPlans(); err != nil {
		return notYet{withState(notSupported, err)}
	}
	return nil
}

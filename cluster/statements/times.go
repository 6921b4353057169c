package statements

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// dialectPrecision is the precision of times in a new query.
func (b *binder) dialectPrecision() expr.Precision {
	if b.dialect == syntax.Postgres {
		return expr.Micros
	}
	return expr.Millis
}

// storedPrecision is dialectPrecision for a query that all nodes must run alike.
func (r *resolver) storedPrecision() expr.Precision {
	if r.asStored || r.ports.KnowDatabaseTypes() != nil {
		return expr.RoundedMillis
	}
	if r.inMillis {
		return expr.Millis
	}
	return r.dialectPrecision()
}

// planAsStored is planRelational with the precision of 0.3.0, to continue a query of that release with its state.
func (r *resolver) planAsStored(st syntax.Statement, n *candidate) error {
	r.asStored = true
	return r.planRelational(st, n)
}

// roundingPredecessors lists the predecessors that have that precision.
func (b *binder) roundingPredecessors(sink, into syntax.Name) []*query {
	return slices.DeleteFunc(b.predecessors(sink, into, relationalPlanner), func(q *query) bool { return q.Times != expr.RoundedMillis })
}

// declareTimes gives the times of a declaration the precision of its dialect.
func (b *binder) declareTimes(s *sql.Source) {
	*s = sqlsource.MarkTimes(*s, func(_ sql.Column, t *row.Type) { t.Micros = b.dialect == syntax.Postgres })
	b.truncateUnreadableKey(s)
	b.settleTimes(s)
	b.truncateUnreadableKey(s) // a column that has kept its microseconds may have become the key
}

// hasFineKey reports whether a table's records have microseconds beside the fields of their keys.
func hasFineKey(s sql.Source) (fine bool) {
	sqlsource.MarkTimes(s, func(c sql.Column, t *row.Type) { fine = fine || c.Key && t.Micros && t.Rules == nil })
	return fine && s.Table && s.KeyFormat != sqlsource.DebeziumFormat
}

// hasUnreadableKey reports whether the deserializers of other programs would reject such a key.
func hasUnreadableKey(s sql.Source) bool {
	hasRoom := slices.Contains([]string{"JSON", "JSON_SR", "PROTOBUF"}, s.KeyFormat) || s.KeyFormat == "AVRO" && !s.KeySpec().Lone()
	return !hasRoom && hasFineKey(s)
}

func (b *binder) truncateUnreadableKey(s *sql.Source) {
	if !hasUnreadableKey(*s) {
		return
	}
	*s = sqlsource.MarkTimes(*s, func(c sql.Column, t *row.Type) {
		if c.Key && t.Micros && t.Rules == nil {
			t.Micros = false
			b.remark("warning: this key has milliseconds in the format %s, so rows whose %s differs by less replace each other; "+
				"KEY_FORMAT = 'JSON' keeps them apart", s.KeyFormat, syntax.QuoteName(c.Name))
		}
	})
}

// keepingTimes returns the source of a declaration that gives a stream a key. If the default format would cost that key its microseconds,
// the declaration gets the format JSON.
func (b *binder) keepingTimes(c *syntax.Create, stream *source) (*syntax.Create, sql.Source, error) {
	s, err := b.sourceOf(c)
	if _, named := written(c, "FORMAT", "KEY_FORMAT"); err != nil || named || !hasUnreadableKey(sqlsource.KeepTimes(s, stream.Source)) {
		return c, s, err
	}
	text := c.Text + " WITH (KEY_FORMAT = 'JSON')"
	if len(c.With) > 0 {
		at := c.With[0].Name.Pos.Offset - c.Pos.Offset
		text = c.Text[:at] + "KEY_FORMAT = 'JSON', " + c.Text[at:]
	}
	withFormat := parseCreate(text)
	if withFormat == nil {
		return c, s, nil // it is warned of as in CREATE
	}
	withFormat.Name = c.Name
	b.remark("the key of %s has the format JSON, which keeps its microseconds", stream.called())
	s, err = b.sourceOf(withFormat)
	return withFormat, s, err
}

// bindInMillis is for a result whose key has no room for microseconds. With only the key truncated, groups would replace each other.
func (r *resolver) bindInMillis(st syntax.Statement) (*dataflow.Query, error) {
	r.inMillis = true
	q, err := r.bindContinuous(st)
	if err != nil {
		return nil, err
	}
	if r.truncateUnreadableKey(q.Sink); r.dialect == syntax.Postgres {
		r.remark("warning: the query truncates times to milliseconds, as its key in the format %s does; KEY_FORMAT = 'JSON' keeps "+
			"microseconds", q.Sink.KeyFormat)
	}
	return q, nil
}

// roundsLiteral reports whether a stored plan has the warning expr.RoundedLiteral.
func roundsLiteral(p *rel.Plan, env sql.Env) (bool, error) {
	if p.Times != expr.RoundedMillis {
		return false, nil
	}
	scope := expr.Scope{Functions: env.Functions, Interrupted: env.Interrupted, Memory: &expr.PlanMemory{Stored: true}}
	warnings, err := rel.Inexact(p, scope, false)
	return slices.Contains(warnings, expr.RoundedLiteral), err
}

// forgetRounding withdraws that warning for a plan that is not taken.
func (b *binder) forgetRounding() {
	b.step.result.Notes = slices.DeleteFunc(b.step.result.Notes, func(note string) bool { return note == warningPrefix+expr.RoundedLiteral })
}

// settleTimes leaves the times of an existing declaration as they are, and new ones in milliseconds while a node could misread them.
func (b *binder) settleTimes(s *sql.Source) {
	wanted := *s
	why := "as they were declared first"
	if b.ports.KnowDatabaseTypes() != nil {
		why = "because the upgrade of the cluster is not complete"
		*s = sqlsource.MarkTimes(*s, func(_ sql.Column, t *row.Type) { t.Micros, t.RoundTo = false, 0 })
	}
	if was := cmp.Or(b.before, b.draft).sources[fold(s.Name)]; was != nil && was.Topic == s.Topic {
		*s = sqlsource.KeepTimes(*s, was.Source)
	}
	if sqlsource.HasMillis(*s) && !sqlsource.HasMillis(wanted) {
		b.remark("warning: times of %s are truncated to milliseconds, %s; only a new declaration has microseconds", called(*s), why)
	}
}

// withZonesSpelled returns a source only for printing. In the dialect postgres, TIMESTAMP would declare a column without a zone.
func withZonesSpelled(s sql.Source) sql.Source {
	return sqlsource.MarkTimes(s, func(_ sql.Column, t *row.Type) {
		if t.Kind == row.Timestamp && t.Postgres == "" && t.Micros {
			t.Kind = "TIMESTAMPTZ"
		}
	})
}

// warnOfClock tells the creator of a materialized view that it does not follow the clock everywhere.
func (b *binder) warnOfClock(q *dataflow.Query, env sql.Env) {
	if dataflow.FreezesClock(q, env) {
		b.remark("warning: the view reads the clock, as now() does, only when a row changes, so its result goes stale; " +
			"compare a column with now() in WHERE, which follows the clock, or compute this in a plain view or in the SELECT that reads it")
	}
}

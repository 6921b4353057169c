package statements

// A change event lacks a column in two cases: it is older than ADD COLUMN, or newer than DROP or RENAME COLUMN. The first reads as NULL.
// The second would turn the sum of 10 and 20 into 20 when the first row is updated, so it stops the query. The record cannot tell
// which case it is, but the table can: a column that it has after the record was written has not gone.
//
// An unwrapped row has no time, and may pass on a check that is just too old. So readers are also warned, and FLUSH fails, as soon as the
// connector reports the table without the column, or without a connector as soon as the newest row of the topic lacks it.
//
// A column may also go and come back between two such looks. A record that lacks it then comes after one that has it, which shows in the
// database's times, or in the first record of each partition. Rows from before then keep values that the table has lost, so readers
// are warned.
//
// Without a connector and a schema, an unwrapped row may also just omit its nulls. That stops nothing, and warns until a user accepts it.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// connectorSkew is how far the clock of a connector's node may be behind this one's.
	connectorSkew = time.Second
	// untimedTrust is how long a check serves records without a time: keys, and unwrapped rows.
	untimedTrust = 250 * time.Millisecond
)

// stoppedPrefix begins query.Paused for a query that a record has stopped. It is shown as failed.
const stoppedPrefix = "stopped: "

type topicColumn struct{ topic, column string }

// goneError stops a query, and fails a SELECT.
type goneError struct {
	topicColumn
	table *source // nil if it is not declared
}

func (goneError) Unwrap() error { return serde.ErrUnusable }

func (e goneError) Error() string {
	name := e.topic
	if e.table != nil {
		name = e.table.Name
	}
	return fmt.Sprintf("column %s has gone from the table in topic %s; declare the table again with CREATE OR REPLACE TABLE %s WITH "+
		"(KAFKA_TOPIC = %s, FORMAT = 'DEBEZIUM'), replace the views that use the column, and after a rename take a new snapshot, "+
		"as the connector's warning says", syntax.QuoteName(e.column), e.topic, syntax.QuoteName(name), syntax.QuoteString(e.topic))
}

// columnCheck is a finding that a table has a column.
type columnCheck struct {
	at       time.Time
	tables   []capturestate.Table // as reported before the check
	coversMs int64                // change events up to this time are older than the check
}

func (e *Engine) watchColumns() {
	if f, ok := e.formats[sqlsource.DebeziumFormat].(*debezium.Format); ok {
		f.OnMissing(e.missingColumn)
		f.OnDays(e.warnOfDays)
		f.OnInfinite(e.ports.KnowDatabaseTypes)
	}
}

// missingColumn decides about a record that lacks a column. Like the look-up of a schema, it seldom blocks.
func (e *Engine) missingColumn(m debezium.Missing) error {
	topic, seenMs, key := m.Topic, m.SeenMs, topicColumn{m.Topic, m.Column}
	m.Had = m.Had && e.awaitsFinding(key)
	if last, ok := e.columnChecks.Load(key); ok && !m.Had {
		c, sameShape := last.(columnCheck), func(a, b capturestate.Table) bool { return a.Shape == b.Shape }
		if seenMs > 0 && seenMs <= c.coversMs ||
			seenMs <= 0 && time.Since(c.at) < untimedTrust && slices.EqualFunc(c.tables, e.captureStates(e.ctx, topic)[topic], sameShape) {
			return nil
		}
	}
	ctx, cancel := context.WithTimeout(e.ctx, requestTime)
	defer cancel()
	coversMs := max(seenMs, e.ports.Now().Add(-connectorSkew).UnixMilli())
	tables := e.captureStates(ctx, topic)[topic]
	err := e.checkColumn(ctx, m)
	if err == nil {
		e.columnChecks.Store(key, columnCheck{time.Now(), tables, coversMs})
	}
	return err
}

// checkColumn asks the topic's connector, and without one looks at the newest rows.
func (e *Engine) checkColumn(ctx context.Context, m debezium.Missing) error {
	c, isEvent := topicColumn{m.Topic, m.Column}, m.SeenMs > 0 || m.Had
	s := e.lineage(nil).sources[c.topic]
	if e.schemaless(ctx, c.topic) || !isEvent && s != nil && s.Sparse && len(e.captureStates(ctx, c.topic)[c.topic]) == 0 {
		return nil
	}
	tables, complete := e.ports.Captured(ctx, 0)
	if has, isDescribed := describesColumn(ctx, tables, c); has {
		return nil
	} else if isDescribed {
		return goneError{c, s}
	}
	if states := e.captureStates(ctx, c.topic); len(states) > 0 && len(states[c.topic]) == 0 {
		complete = true // the database that does not respond has other tables
	}
	records, err := e.sampler(ctx).newest(c.topic, fitTime)
	has, had, sampled := e.findColumn(c, records)
	switch {
	case err == nil && has:
	case err != nil || !complete:
		return uncheckedError(c)
	case !isEvent && e.mayOmitNulls(c.topic, records): // see warnOfOmitted
	case (had || m.Had || s != nil && (s.Inferred || s.Absent[c.column])) && (isEvent || sampled):
		return goneError{c, s}
	}
	if m.InKey || !e.awaitsFinding(c) {
		return nil
	}
	wasThere := m.Had
	if !wasThere {
		if wasThere, err = e.beginsWithColumn(ctx, c); err != nil {
			return uncheckedError(c)
		}
	}
	switch {
	case !wasThere:
		return nil
	case !isEvent && e.mayOmitNulls(c.topic, records):
		return e.storeFinding(c, omittedWarning(c.column), func(s *source) bool { return !s.Sparse })
	case has:
		return e.warnOfReturn(c)
	}
	return goneError{c, s}
}

// describesColumn reports whether a connector has just found a column in the table of a topic, and whether it has found that table.
func describesColumn(ctx context.Context, tables []CapturedTable, c topicColumn) (has, isDescribed bool) {
	for _, t := range tables {
		if t.Topic != c.topic || t.Err != nil || t.Stale || ctx.Err() != nil { // an old description may be older than the record
			continue
		}
		isDescribed = true
		has = has || slices.ContainsFunc(t.Columns, func(column sql.Column) bool { return strings.EqualFold(column.Name, c.column) })
	}
	return has, isDescribed
}

// stopForColumn stops a query whose tasks have ended for a column, and reports whether it has. They may take so long to end that the column
// is back, and the user has replaced the query, which leaves a running one as it is. Then it is tried again instead.
func (e *Engine) stopForColumn(ctx context.Context, q *query, gone goneError) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	tables, _ := e.ports.Captured(ctx, 0)
	isBack, _ := describesColumn(ctx, tables, gone.topicColumn)
	return !isBack && e.pauseQuery(q, stoppedPrefix+gone.Error()) == nil
}

// warnOfReturn is for a column that has gone and come back. Without a declaration that could keep the warning, it fails the SELECT.
func (e *Engine) warnOfReturn(c topicColumn) error {
	differs := "has column " + syntax.QuoteName(c.column) + ", which its table has lacked for a while, so older rows may keep values that " +
		"were dropped; " + newTopicRemedy
	if len(e.lineage(nil).captured[c.topic]) == 0 {
		return fmt.Errorf("%w: topic %s %s", serde.ErrUnusable, c.topic, differs)
	}
	return e.storeFinding(c, differs, anySource)
}

// beginsWithColumn reports whether the first record of each partition has a column, so that no record is older than the column.
func (e *Engine) beginsWithColumn(ctx context.Context, c topicColumn) (bool, error) {
	t, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: c.topic})
	if err != nil {
		return false, err
	}
	all, some := true, false
	head := scan.Tail{Port: e.ports.Port, Who: engineCaller, Memory: querymemory.FromContext(ctx), Offsets: 1, Oldest: true, Timeout: fitTime}
	err = head.Read(ctx, t, func(r record.Record) error {
		has, _, _ := e.findColumn(c, []sql.Record{{Value: r.Value}})
		all, some = all && has && !isOwnChange(r), true
		return nil
	})
	return all && some, err
}

func (e *Engine) schemaless(ctx context.Context, topic string) bool {
	return slices.ContainsFunc(e.otherStates(ctx, topic)[topic], func(t capturestate.Table) bool { return t.Schemaless })
}

// findColumn reports whether the newest row among some records has a column, whether any has, and whether there is a row at all.
func (e *Engine) findColumn(c topicColumn, records []sql.Record) (has, had, sampled bool) {
	for _, r := range slices.Backward(records) {
		found, isRow := e.formats[sqlsource.DebeziumFormat].(*debezium.Format).HasColumn(c.topic, r.Value, c.column)
		if isRow && found {
			return !sampled, true, true
		}
		sampled = sampled || isRow
	}
	return false, false, sampled
}

// absentFromRows is absentColumns for a table that no connector describes. It must precede source.observe.
func (b *binder) absentFromRows(s *source, records []sql.Record) (all map[string]bool) {
	if b.engine.schemaless(b.sampler.ctx, s.Topic) {
		return nil
	}
	for _, c := range s.Columns {
		has, had, sampled := b.engine.findColumn(topicColumn{s.Topic, c.Name}, records)
		if !sampled {
			return s.Absent
		}
		if gone, absent := s.Absent[c.Name]; !has && !c.Key {
			if all == nil {
				all = map[string]bool{}
			}
			all[c.Name] = gone || had || !absent && s.Seen != nil
		}
	}
	return all
}

func (e *Engine) mayOmitNulls(topic string, records []sql.Record) bool {
	return len(records) > 0 && e.formats[sqlsource.DebeziumFormat].(*debezium.Format).MayOmitNulls(topic, records[len(records)-1].Value)
}

func omittedWarning(column string) string {
	return "has column " + syntax.QuoteName(column) + ", which newer rows lack; declare it again: without the column if that has gone, " +
		"or with it if the rows omit null fields"
}

// warnOfOmitted turns the columns that seem to have gone into a warning, unless the declaration is Sparse.
func (s *source) warnOfOmitted() {
	s.Absent = maps.Clone(s.Absent)
	for _, c := range s.Columns {
		if s.Absent[c.Name] && !s.Sparse {
			s.Differs = cmp.Or(s.Differs, omittedWarning(c.Name))
		}
	}
	if maps.DeleteFunc(s.Absent, func(_ string, gone bool) bool { return gone || s.Sparse }); len(s.Absent) == 0 {
		s.Absent = nil // as it is read back
	}
}

// inheritAbsent follows compared for the declaration of a statement. old may be nil. Declaring a table again accepts omitted nulls, but
// not a column that has gone under a query, which may have read NULL for it.
func (b *binder) inheritAbsent(s, old *source) *source {
	if b.before != nil {
		old = b.before.sources[fold(s.Name)]
	}
	if old == nil || old.Topic != s.Topic {
		old = &source{}
	}
	if s.Sparse = old.Sparse; b.before != nil && old.Statement == s.Statement { // only a restart
		s.Absent = old.Absent
		return s
	}
	for _, c := range s.Columns {
		if warning := omittedWarning(c.Name); s.Differs == warning || old.Differs == warning {
			s.Sparse, s.Differs = true, strings.TrimPrefix(s.Differs, warning)
			b.remark("rows of topic %s omit fields, which are read as NULL; a dropped or renamed column will not be noticed", s.Topic)
		}
		gone, known := old.Absent[c.Name]
		if _, absent := s.Absent[c.Name]; absent && (gone || !known && old.Doubts != nil) {
			s.Absent[c.Name] = gone || len(b.draft.live(func(q *query) bool { return q.reads(s.Name) && q.columnUses()(s.Name, c.Name) })) > 0
		}
	}
	return s
}

// absentColumns returns the next value of Absent. A column that was never described may come from a transform.
func (s *source) absentColumns(t CapturedTable) map[string]bool {
	if t.Err != nil {
		return s.Absent
	}
	all := map[string]bool{}
	for _, c := range s.Columns {
		if !c.Key && !slices.ContainsFunc(t.Columns, func(has sql.Column) bool { return strings.EqualFold(has.Name, c.Name) }) {
			gone, absent := s.Absent[c.Name]
			all[c.Name] = gone || !absent && s.Doubts != nil
		}
	}
	return all
}

// goneColumn describes a listed column that a query uses and that its table has lost, or returns "". It is computed once for each query.
func (l *lineage) goneColumn(q *query) (why string) {
	if known, ok := l.gone.Load(q); ok {
		return known.(string)
	}
	uses := q.columnUses()
	for _, name := range q.Reads {
		if s := l.of.sources[fold(name)]; s != nil {
			for column, gone := range s.Absent {
				if gone && uses(s.Name, column) {
					why = max(why, goneError{topicColumn{s.Topic, column}, s}.Error())
				}
			}
		}
	}
	l.gone.Store(q, why)
	return why
}

// uncheckedError makes a task retry the record.
type uncheckedError topicColumn

func (uncheckedError) Unwrap() error { return serde.ErrUnavailable }

func (e uncheckedError) Error() string {
	return fmt.Sprintf("a record of topic %s lacks column %s, and no connector can tell now whether the table still has it; "+
		"see SHOW CONNECTORS", e.topic, syntax.QuoteName(e.column))
}

package statements

// CREATE OR REPLACE changes how a topic is read, and none of its records. Where the same change by ALTER TABLE would rewrite or verify the
// rows in PostgreSQL, the statement warns. It cannot refuse, because release 0.3.0 has accepted it.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/sql"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// newKeyAdvice is how a table with rows gets another key.
const newKeyAdvice = "create a new table, fill it with INSERT INTO … SELECT … ON CONFLICT DO NOTHING, which keeps one row for each new " +
	"key, DROP the old one, and RENAME the new one"

// warnOfExistingRows says what a new declaration means for the records that its topic has. old may be nil.
func (b *binder) warnOfExistingRows(old, next *source) {
	if old == nil || old.Topic != next.Topic || isCaptured(next.Source) || sqlsource.HasActorStates(next.Source) {
		return
	}
	ofKey := keyWarning(old, next)
	if ofKey != "" && b.correctsKey(old.Source, next.Source) {
		ofKey = ""
	}
	warnings := []string{ofKey, renameWarning(old, next), returnedWarning(old, next), unfilledWarning(old, next), unverifiedWarning(old, next)}
	if cmp.Or(warnings...) == "" || b.isEmpty(next.Topic) {
		return
	}
	for _, w := range warnings {
		if w != "" {
			b.remark("%s%s", warningPrefix, w)
		}
	}
}

// isEmpty reports whether a topic is known to have no records.
func (b *binder) isEmpty(topic string) bool {
	_, starts, errStarts := b.offsets(topic, client.TimestampEarliest)
	_, ends, err := b.offsets(topic, client.TimestampLatest)
	return cmp.Or(errStarts, err) == nil && slices.Equal(starts, ends)
}

// correctsKey reports whether only the new declaration reads the keys of the newest records.
func (b *binder) correctsKey(old, next sql.Source) bool {
	if !b.may(access.Read, topicNamed(next.Topic)) {
		return false
	}
	records, err := b.sampler.newest(next.Topic, fitTime)
	return err == nil && !b.readsKeys(old, records) && b.readsKeys(next, records)
}

func (b *binder) readsKeys(s sql.Source, records []sql.Record) bool {
	m, err := s.Fit(b.formats, records)
	return err == nil && m.KeyErr == nil
}

// describedKey returns a text such as "(id INT) in the format KAFKA".
func describedKey(s sql.Source) string {
	var columns []string
	for _, c := range withZonesSpelled(s).KeySpec().Columns {
		columns = append(columns, syntax.QuoteName(c.Name)+" "+c.Type.String())
	}
	return "(" + strings.Join(columns, ", ") + ") in the format " + s.KeyFormat
}

func keyWarning(old, next *source) string {
	was, is := describedKey(old.Source), describedKey(next.Source)
	if was == is {
		return ""
	}
	if !old.Table {
		return streamKeyWarning(old, next)
	}
	return "the key of " + next.called() + " was " + was + ", and its records keep their keys, which are now read as " + is +
		". Unless they were written so, rows are missing or have wrong values, and a write may replace another row. In that case declare " +
		"the former key again before any write; then " + newKeyAdvice
}

// streamKeyWarning is for a stream whose key differs. A KEY that is only added to the columns, or left out of them, changes no value.
func streamKeyWarning(old, next *source) string {
	keepsKeyColumn := func(s, other *source) bool {
		return slices.ContainsFunc(s.Columns, func(c sql.Column) bool { return c.Key && other.hasColumn(c.Name) })
	}
	bothKeyed := len(old.KeyColumns()) > 0 && len(next.KeyColumns()) > 0
	if !bothKeyed && !keepsKeyColumn(old, next) && !keepsKeyColumn(next, old) {
		return ""
	}
	described := func(s *source) string {
		if len(s.KeyColumns()) == 0 {
			return "no column"
		}
		return describedKey(s.Source)
	}
	return "the records of " + next.called() + " keep their keys, which were read as " + described(old) + ", and are now read as " +
		described(next) + ". Unless they were written so, existing rows have wrong values or NULL. In that case declare the former KEY " +
		"again before any write; for another key, use CREATE STREAM … AS SELECT … PARTITION BY"
}

func (s *source) hasColumn(name string) bool {
	return slices.ContainsFunc(s.Columns, func(c sql.Column) bool { return fold(c.Name) == fold(name) })
}

// droppedColumns returns source.Dropped of a new declaration. old may be nil.
func droppedColumns(old, next *source) []string {
	if old == nil || old.Topic != next.Topic || hasOrigin(next.Source) {
		return nil
	}
	return append(slices.DeleteFunc(slices.Clone(old.Dropped), next.hasColumn), columnsBeyond(old, next)...)
}

// returnedWarning is for columns that were dropped and are declared again. In PostgreSQL they would start without values.
func returnedWarning(old, next *source) string {
	var names, assignments []string
	for _, name := range columnsBeyond(next, old) {
		if slices.ContainsFunc(old.Dropped, func(dropped string) bool { return fold(dropped) == fold(name) }) {
			names, assignments = append(names, name), append(assignments, syntax.QuoteName(name)+" = DEFAULT")
		}
	}
	if len(names) == 0 {
		return ""
	}
	advice := "give the new column another name"
	if next.updatable() {
		advice = "run UPDATE " + next.nameInStatement() + " SET " + strings.Join(assignments, ", ")
	}
	return "the records of " + next.called() + " have kept their values of " + quotedNames(names) + ", which an earlier declaration has " +
		"dropped, so existing rows show them again; to start without them, " + advice
}

// columnsBeyond lists the columns of s that are no keys, and that another source lacks.
func columnsBeyond(s, other *source) (names []string) {
	for _, c := range s.Columns {
		if !c.Key && !other.hasColumn(c.Name) {
			names = append(names, c.Name)
		}
	}
	return names
}

// updatable reports whether UPDATE can change the records of an earlier declaration.
func (s *source) updatable() bool { return s.Table && s.ValueFormat == sqlsource.JSONFormat }

// nameInStatement returns the name by which a statement finds a source.
func (s *source) nameInStatement() string {
	n := s.givenName()
	if n.Schema == "" || n.Schema == publicSchema {
		return syntax.QuoteName(n.Name)
	}
	return syntax.QuoteName(n.Schema) + "." + syntax.QuoteName(n.Name)
}

func quotedNames(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = syntax.QuoteName(name)
	}
	return strings.Join(quoted, ", ")
}

func renameWarning(old, next *source) string {
	added, dropped := columnsBeyond(next, old), columnsBeyond(old, next)
	byPosition := next.Unwrapped || next.ValueFormat == "DELIMITED" || next.ValueFormat == sqlsource.KafkaFormat
	if len(added) == 0 || len(dropped) == 0 || byPosition {
		return ""
	}
	advice := "declare the former name again, and give the new one in a view"
	if next.updatable() {
		advice = "declare both, run UPDATE " + next.nameInStatement() + " SET new = old, and then leave the old one out"
	}
	return "existing rows of " + next.called() + " have NULL for " + quotedNames(added) + " unless their records have such a field, and not " +
		"the values of " + quotedNames(dropped) + "; to rename a column, " + advice
}

func (s *source) constraints() *mutation.Constraints {
	return cmp.Or(s.Constraints, &mutation.Constraints{})
}

// unfilledWarning gives one UPDATE for all columns, since a changed row must satisfy each NOT NULL.
func unfilledWarning(old, next *source) string {
	var names, assignments, conditions []string
	for _, name := range columnsBeyond(next, old) {
		value := "…"
		if _, has := next.constraints().Defaults[name]; has {
			value = "DEFAULT"
		} else if !slices.Contains(next.constraints().NotNull, name) {
			continue
		}
		names, assignments = append(names, name), append(assignments, syntax.QuoteName(name)+" = "+value)
		conditions = append(conditions, syntax.QuoteName(name)+" IS NULL")
	}
	if len(names) == 0 {
		return ""
	}
	advice := "read them with coalesce, for example in a view"
	if next.updatable() {
		advice = "fill them with UPDATE " + next.nameInStatement() + " SET " + strings.Join(assignments, ", ") + " WHERE " +
			strings.Join(conditions, " AND ")
	}
	return "existing rows of " + next.called() + " have NULL for " + quotedNames(names) + " unless their records have such a field, since " +
		"DEFAULT and NOT NULL apply only to writes; " + advice
}

func unverifiedWarning(old, next *source) string {
	var violations []string
	was, added := old.constraints(), columnsBeyond(next, old)
	for _, name := range next.constraints().NotNull {
		if !slices.Contains(was.NotNull, name) && !slices.Contains(added, name) {
			violations = append(violations, syntax.QuoteName(name)+" IS NULL")
		}
	}
	for _, k := range next.constraints().Checks {
		if !slices.ContainsFunc(was.Checks, func(o mutation.Check) bool { return o.Condition == k.Condition }) {
			violations = append(violations, "NOT ("+k.Condition+")")
		}
	}
	if len(violations) == 0 {
		return ""
	}
	return "a new CHECK or NOT NULL is not verified for the existing rows of " + next.called() + "; find those that violate it with " +
		"SELECT * FROM " + next.nameInStatement() + " WHERE " + strings.Join(violations, " OR ")
}

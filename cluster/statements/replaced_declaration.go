package statements

// CREATE OR REPLACE changes how a topic is read, and none of its records. Where the same change by ALTER TABLE would rewrite or verify the
// rows in PostgreSQL, the statement warns. It cannot refuse, because release 0.3.0 has accepted it.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// newKeyAdvice is how a table with rows gets another key.
const newKeyAdvice = "create a new table, fill it with INSERT INTO … SELECT … ON CONFLICT DO NOTHING, which keeps one row for each new " +
	"key, DROP the old one, and RENAME the new one"

// unlessUndone precedes a remedy. The statement that follows the remedy gets the same warning, since the records do not tell which
// declaration has written them.
const unlessUndone = "If this statement only undoes a replacement, and nothing was written in between, all is as before. Otherwise "

// warnOfExistingRows says what a new declaration means for the records that its topic has. old may be nil.
func (b *binder) warnOfExistingRows(old, next *source) {
	if old == nil || hasOrigin(next.Source) {
		return
	}
	if old.Topic != next.Topic {
		b.warnOfOtherTopic(old, next)
		return
	}
	b.warnOfRejectedSchemas(old.Source, next.Source)
	ofKey, ofValues := keyWarning(old, next), valueWarning(old, next)
	if ofKey != "" && b.corrects(old.Source, next.Source, b.readsKeys) {
		ofKey = ""
	}
	if ofValues != "" && b.corrects(old.Source, next.Source, b.readsValues) {
		ofValues = ""
	}
	notices := []string{b.unrecordedNotice(old, next), fieldsNotice(old, next)}
	if old.Inferred && ofValues != "" { // its types were only a guess, which users correct all the time
		notices, ofValues = append(notices, ofValues), ""
	}
	warnings := []string{
		ofKey, ofValues, renameWarning(old, next), b.returnedWarning(old, next), retypedWarning(old, next), unfilledWarning(old, next),
		unverifiedWarning(old, next),
	}
	if cmp.Or(warnings...)+cmp.Or(notices...) == "" || b.isEmpty(next.Topic) {
		return
	}
	for _, w := range warnings {
		if w != "" {
			b.remark("%s%s", warningPrefix, w)
		}
	}
	b.remarkAll(slices.DeleteFunc(notices, func(n string) bool { return n == "" }))
}

func (b *binder) warnOfOtherTopic(old, next *source) {
	if !b.isEmpty(old.Topic) || !b.isEmpty(next.Topic) {
		b.remark(warningPrefix+"%s now has the rows of topic %s, and its former rows stay in topic %s; to get them back, declare it with "+
			"KAFKA_TOPIC = %s", next.called(), next.Topic, old.Topic, syntax.QuoteString(old.Topic))
	}
}

// isEmpty reports whether a topic is known to have no records.
func (b *binder) isEmpty(topic string) bool { return b.isEmptyWithin(topic, requestTime) }

func (b *binder) isEmptyWithin(topic string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(b.sampler.ctx, limit)
	defer cancel()
	_, starts, errStarts := b.offsetsBy(ctx, topic, client.TimestampEarliest)
	_, ends, err := b.offsetsBy(ctx, topic, client.TimestampLatest)
	return cmp.Or(errStarts, err) == nil && slices.Equal(starts, ends)
}

// corrects reports whether only the new declaration reads the keys, or the values, of the newest records.
func (b *binder) corrects(old, next sql.Source, reads func(sql.Source, []sql.Record) bool) bool {
	if !b.may(access.Read, topicNamed(next.Topic)) {
		return false
	}
	records, err := b.sampler.newest(next.Topic, fitTime)
	return err == nil && !reads(old, records) && reads(next, records)
}

func (b *binder) readsKeys(s sql.Source, records []sql.Record) bool {
	m, err := s.Fit(b.formats, records)
	return err == nil && m.KeyErr == nil
}

func (b *binder) readsValues(s sql.Source, records []sql.Record) bool {
	m, err := s.Fit(b.formats, records)
	return err == nil && m.ValueErr == nil
}

// valueWarning is for all changes that are not known to keep the values.
func valueWarning(old, next *source) string {
	changes := valueChanges(old.Source, next.Source)
	if len(changes) == 0 {
		return ""
	}
	if old.Inferred {
		return "the columns of " + next.called() + " were inferred from its records, which are not converted, but " +
			strings.Join(changes, ", and ") + ". Rows that were not written so have other values than before, or are missing. In that case " +
			"declare the inferred types again, and cast in a view"
	}
	return "the records of " + next.called() + " are not converted, but " + strings.Join(changes, ", and ") + ". Unless they were written " +
		"so, existing rows have wrong values or are missing. " + unlessUndone + "run the former declaration again before any write; " +
		"then copy the rows with casts: " + copyAdvice(next)
}

func copyAdvice(s *source) string {
	if s.Table {
		return "create a new table, and fill it with INSERT INTO … SELECT … ON CONFLICT DO NOTHING"
	}
	return "create a new stream, and fill it with INSERT INTO … SELECT"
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
	switch {
	case was == is || renamesKey(old, next):
		return ""
	case reordersKey(old.Source, next.Source) && !old.Table:
		return ""
	case reordersKey(old.Source, next.Source):
		return "the key of " + next.called() + " was " + was + ", and is now written in another order. Existing rows are read as before, but " +
			"an INSERT of an existing key gives it other bytes, so consumers see two keys, and a deleted row may return after compaction; " +
			"keep the key columns in their former order"
	}
	if !old.Table {
		return streamKeyWarning(old, next)
	}
	return "the key of " + next.called() + " was " + was + ", and its records keep their keys, which are now read as " + is +
		". Unless they were written so, rows are missing or have wrong values, and a write may replace another row. " + unlessUndone +
		"declare the former key again before any write; then " + newKeyAdvice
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
		described(next) + ". Unless they were written so, existing rows have wrong values or NULL. " + unlessUndone +
		"declare the former KEY again before any write; for another key, use CREATE STREAM … AS SELECT … PARTITION BY"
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

// knowsDropped returns source.DroppedKnown of a new declaration. old may be nil. A file is applied at each start, and has no history.
func (b *binder) knowsDropped(old, next *source) bool {
	if hasOrigin(next.Source) || b.before != nil {
		return false
	}
	if len(b.step.topics) > 0 { // it creates the topic
		return true
	}
	if old != nil && old.Topic == next.Topic && old.DroppedKnown && len(fieldsBeyond(old, next)) == 0 { // Dropped has only whole columns
		return true
	}
	return b.isEmptyWithin(next.Topic, time.Second) // a doubt costs only a later notice
}

// droppedTypes returns source.DroppedTypes of a new declaration, which has its Dropped.
func droppedTypes(old, next *source) map[string]row.Type {
	if len(next.Dropped) == 0 {
		return nil
	}
	types := map[string]row.Type{}
	maps.Copy(types, old.DroppedTypes)
	for _, c := range old.Columns {
		types[fold(c.Name)] = c.Type
	}
	maps.DeleteFunc(types, func(name string, _ row.Type) bool { return next.hasColumn(name) })
	return types
}

// newFields lists the columns that read a field which the former declaration has not read. A format without names has none: a column
// takes the field at its position, and valueWarning is for another number of them.
func newFields(old, next *source) []string {
	if !hasNamedValues(next.Source) && len(old.ValueSpec().Columns) > 0 {
		return nil
	}
	return columnsBeyond(next, old)
}

// retypedColumns lists the dropped columns that are declared again with a type that does not keep their values.
func retypedColumns(old, next *source) []string {
	columns := next.ValueSpec().Columns
	return slices.DeleteFunc(newFields(old, next), func(name string) bool {
		was, dropped := old.DroppedTypes[fold(name)]
		at := placeOf(columns, name)
		return !dropped || at < 0 || keepsValues(was, columns[at].Type, true)
	})
}

// readableFields is newFields without retypedColumns, which an UPDATE may be unable to read.
func readableFields(old, next *source) []string {
	retyped := retypedColumns(old, next)
	return slices.DeleteFunc(newFields(old, next), func(name string) bool { return slices.Contains(retyped, name) })
}

func retypedWarning(old, next *source) string {
	var columns []string
	for _, name := range retypedColumns(old, next) {
		columns = append(columns, syntax.QuoteName(name)+" ("+typeWithPrecision(old.DroppedTypes[fold(name)])+")")
	}
	if len(columns) == 0 {
		return ""
	}
	return "the records of " + next.called() + " have kept their values of " + strings.Join(columns, ", ") + ", which an earlier " +
		"declaration has dropped. Those are now read as another type, so rows that have one are wrong or missing; give the new column " +
		"another name"
}

// addedColumns lists the new columns that are known to have been dropped, and the others.
func addedColumns(old, next *source) (returned, others []string) {
	for _, name := range readableFields(old, next) {
		if slices.ContainsFunc(old.Dropped, func(dropped string) bool { return fold(dropped) == fold(name) }) {
			returned = append(returned, name)
		} else {
			others = append(others, name)
		}
	}
	return returned, others
}

// returnedWarning is for columns that were dropped and are declared again. In PostgreSQL they would start without values.
func (b *binder) returnedWarning(old, next *source) string {
	names, _ := addedColumns(old, next)
	if len(names) == 0 {
		return ""
	}
	return "the records of " + next.called() + " have kept their values of " + quotedNames(names) + ", which an earlier declaration has " +
		"dropped, so existing rows show them again; to start without them, " + b.draft.clearingAdvice(next, names)
}

// unrecordedNotice is for the other new columns, if the records may be older than the list of dropped ones.
func (b *binder) unrecordedNotice(old, next *source) string {
	_, names := addedColumns(old, next)
	if len(names) == 0 || old.DroppedKnown {
		return ""
	}
	return "if an earlier declaration of " + next.called() + " had " + quotedNames(names) + ", which is not recorded, existing rows show " +
		"those values again; to start without them, " + b.draft.clearingAdvice(next, names)
}

// fieldsNotice is unrecordedNotice for the new fields of a STRUCT.
func fieldsNotice(old, next *source) string {
	fields := fieldsBeyond(next, old)
	if len(fields) == 0 || old.DroppedKnown {
		return ""
	}
	return "if an earlier declaration of " + next.called() + " had " + strings.Join(fields, ", ") + ", which is not recorded, existing " +
		"rows show those values again; to start without them, give the new field another name"
}

// fieldsBeyond lists the nested fields of s that another source lacks in the same column, as a->b.
func fieldsBeyond(s, other *source) (paths []string) {
	var compare func(path string, has, lacks row.Type)
	compare = func(path string, has, lacks row.Type) {
		if has.Element != nil && lacks.Element != nil {
			compare(path, *has.Element, *lacks.Element)
		}
		for _, f := range has.Fields {
			if inner, at := path+"->"+syntax.QuoteName(f.Name), placeOf(lacks.Fields, f.Name); at >= 0 {
				compare(inner, f.Type, lacks.Fields[at].Type)
			} else {
				paths = append(paths, inner)
			}
		}
	}
	others := other.ValueSpec().Columns
	for _, c := range s.ValueSpec().Columns {
		if at := placeOf(others, c.Name); at >= 0 {
			compare(syntax.QuoteName(c.Name), c.Type, others[at].Type)
		}
	}
	return paths
}

// clearingAdvice spares a topic that was not created for the table, since the values may be those of another producer. It also
// spares the columns that another source of the topic declares.
func (c *catalog) clearingAdvice(s *source, columns []string) string {
	isShared := false
	for _, other := range c.sources {
		isShared = isShared || other.Topic == s.Topic && fold(other.Name) != fold(s.Name) && slices.ContainsFunc(columns, other.hasColumn)
	}
	if !s.updatable() || !s.hasOwnTopic() || isShared {
		return "give the new column another name"
	}
	var assignments []string
	for _, name := range columns {
		assignments = append(assignments, syntax.QuoteName(name)+" = DEFAULT")
	}
	return "run UPDATE " + s.nameInStatement() + " SET " + strings.Join(assignments, ", ")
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
func (s *source) updatable() bool { return s.Table && hasNamedValues(s.Source) }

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
	if len(added) == 0 || len(dropped) == 0 || !hasNamedValues(next.Source) {
		return ""
	}
	advice := "declare the former name again, and give the new one in a view"
	if next.updatable() {
		advice = "declare both, run UPDATE " + next.nameInStatement() + " SET new = old before any other write, and then leave the old one out"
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
	for _, name := range readableFields(old, next) {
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
	was, added := old.constraints(), newFields(old, next)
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
	warning := "a new CHECK or NOT NULL is not verified for the existing rows of " + next.called()
	if next.updatable() && (len(violations) > 1 || unfilledWarning(old, next) != "") {
		warning += " (one UPDATE must set all columns of a row that violate a constraint, including new columns)"
	}
	return warning + "; find those that violate it with " +
		"SELECT * FROM " + next.nameInStatement() + " WHERE " + strings.Join(violations, " OR ")
}

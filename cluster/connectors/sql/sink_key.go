package sql

// A table's primary key may differ from the key of its changes, as after the source's key went from (id) to (id, n). An upsert by the
// table's key would replace the row (1, 3) by (1, 7). So a change finds its row by the columns of both keys. Then (1, 7) finds none, its
// insert violates the primary key, and it waits.
//
// The sink gives its own tables the new key: at once if the key only gains columns, and otherwise when the source reads the table again.

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// guardKey returns the fields that find the row of an edit, given those that keyOf has chosen.
func (s *sink) guardKey(e *edit, t *table, key []field) []field {
	e.otherKey, e.ownKeys = false, 0
	mode, topic := s.task.Config["pk.mode"], s.topic(e)
	if t == nil || key == nil || mode == "kafka" || s.task.Config["insert.mode"] == "insert" || topic.Stream ||
		!e.isChange && (!topic.Compacted || s.task.Legacy) {
		return key
	}
	own := s.recordKey(e)
	switch {
	case own == nil:
		e.otherKey = e.captured && e.op != "" && e.record.Key.Tree == nil && s.keyFields == nil
		return key
	case len(own) == len(key) && s.hasAll(own, key):
		e.otherKey = len(t.key) > 0 && !s.isPrimary(own, t)
		s.checkKeyValues(e, key, own)
		return key
	}
	if written := !slices.ContainsFunc(own, func(f field) bool { return !s.isWritten(e, t, f) }); s.keyFields != nil || !written {
		if s.hasAll(own, key) || t.recordKey != nil && !s.hasAll(t.recordKey, own) && !s.hasAll(key, own) {
			s.warnOfNarrowKey(e, key, own)
		} else if written && (e.op == "" || e.op == change.OpUpdate && !s.hasAll(s.bothKeys(e, key, own), key)) {
			return s.watchOldRows(e, t, key, own)
		}
		return key
	}
	if e.otherKey = true; e.op == "" {
		return s.watchOldRows(e, t, s.bothKeys(e, key, own), own)
	}
	return s.bothKeys(e, key, own)
}

func (s *sink) warnOfNarrowKey(e *edit, key, own []field) {
	if subject := "narrow key"; s.takesWarning(e, subject) {
		refill := "empty it, and reset the sink's offsets"
		if e.isChange {
			refill = "and read it again with " + e.snapshotCommand() + " --truncate"
		}
		e.differs(subject, "table %q is written by %s, and its records have the key %s, so different rows may replace each other: give it "+
			"that key, check pk.fields, %s", e.target.name, keyText(namesOf(key)), keyText(namesOf(own)), refill)
	}
}

// noteTableKey keeps the columns of a key that a transform could change unnoticed: no setting names them, and checkKeyValues cannot compare
// them with the key of a change.
func (s *sink) noteTableKey(e *edit, key []field) {
	if c := s.task.Config; c["transforms"] == "" || s.keyFields != nil || c["pk.mode"] == "record_key" || c["pk.mode"] == "kafka" {
		return
	}
	var own []field
	if e.isChange && !s.topic(e).Stream {
		own = s.recordKey(e)
	}
	isSameKey := len(own) == len(key) && s.hasAll(own, key)
	topic := e.record.Place.Topic
	for _, f := range key {
		inKey, _ := s.find(own, f.name)
		isCompared := isSameKey && areComparable(f.value.Tree, inKey.value.Tree)
		if !isCompared && !slices.Contains(s.foundKeys[topic], f.name) {
			s.foundKeys[topic] = append(s.foundKeys[topic], f.name)
		}
	}
}

// FoundKeys implements history.KeyFinder.
func (s *sink) FoundKeys(topic string) []string { return s.foundKeys[topic] }

// checkKeyValues finds a column of the key that a transform has changed in only the value or the key. Rows are written by the first, and
// deleted by the second.
func (s *sink) checkKeyValues(e *edit, key, own []field) {
	for _, f := range key {
		if inKey, _ := s.find(own, f.name); e.isChange && isOtherValue(f.value.Tree, inKey.value.Tree) {
			e.differs("key values", "table %q may miss deletions or merge rows, because its column %q differs between the key and the value "+
				"of its records: transform both alike or neither, and read it again with %s --truncate", e.target.name, f.name, e.snapshotCommand())
		}
	}
}

// areComparable holds only for integers and text, since the converters of keys and values may give other values in different forms.
func areComparable(a, b any) bool {
	x, y := reflect.ValueOf(a), reflect.ValueOf(b)
	return x.CanInt() && y.CanInt() || x.Kind() == reflect.String && y.Kind() == reflect.String
}

func isOtherValue(a, b any) bool {
	if !areComparable(a, b) {
		return false
	}
	if x := reflect.ValueOf(a); x.CanInt() {
		return x.Int() != reflect.ValueOf(b).Int()
	}
	return a != b
}

// watchOldRows is for an edit that may have changed a column of key, and so miss its old row. It returns key in the order that findOldRows
// needs. Where that would scan the table for each batch, it warns at once. A table without deletes is a history, which keeps old rows.
func (s *sink) watchOldRows(e *edit, t *table, key, own []field) []field {
	if e.deleted || s.hasAll(own, key) || !s.task.Config.Bool("delete.enabled") {
		return key
	}
	first, _ := s.gather(namesOf(own), [][]field{key})
	if first == nil || len(t.key) == 0 || !s.hasAll(own, []field{{name: t.key[0]}}) {
		if subject := "wide key"; s.takesWarning(e, subject) {
			e.differs(subject, "table %q is written by %s, and keeps a record's old row if one of these columns changes: "+oldRowsRemedy,
				e.target.name, keyText(namesOf(key)), strings.Join(namesOf(own), ","))
		}
		return key
	}
	e.ownKeys = len(first)
	return append(first, slices.DeleteFunc(key, func(f field) bool { return s.hasAll(own, []field{f}) })...)
}

const oldRowsRemedy = "set pk.fields=%s and index that, or declare the table a history with delete.enabled=false"

// bothKeys leaves out the columns of the table's key that an update may have changed. If the rest matches several rows, they would all
// get the same primary key, which the database rejects.
func (s *sink) bothKeys(e *edit, key, own []field) []field {
	both, _ := s.gather(namesOf(own), [][]field{e.row, own})
	c, _ := change.Of(e.record.Value)
	before, _, _ := s.rowOf(c.Before, nil)
	for _, f := range key {
		was, _ := s.find(before, f.name)
		if _, has := s.find(own, f.name); !has && (e.op != change.OpUpdate || reflect.DeepEqual(was.value.Tree, f.value.Tree)) {
			both = append(both, f)
		}
	}
	return both
}

// keyFieldsOf leaves out the columns of a former key; see origin.HeaderKey.
func keyFieldsOf(r *connect.Record) (fields []field, structured bool) {
	fields, structured = fieldsOf(r.Key, new(slab[field])) // a table keeps them
	if !slices.ContainsFunc(fields, func(f field) bool { return f.value.Tree == nil }) {
		return fields, structured
	}
	for _, h := range r.Headers {
		var names []string
		if h.Key == origin.HeaderKey && json.Unmarshal(h.Value, &names) == nil {
			fields = slices.DeleteFunc(fields, func(f field) bool { return f.value.Tree == nil && !slices.Contains(names, f.name) })
		}
	}
	return fields, structured
}

// recordKey returns nil unless the record's key has fields.
func (s *sink) recordKey(e *edit) []field {
	if own, _ := keyFieldsOf(e.record); len(own) > 0 {
		return s.named(own)
	}
	return nil
}

// isWritten reports whether a field of the record's key has a value, and is a column. A transform may have renamed it in the row.
func (s *sink) isWritten(e *edit, t *table, f field) bool {
	_, inRow := s.find(e.row, f.name)
	_, inTable := t.columns[s.db.folded(f.name)]
	isKey := slices.ContainsFunc(t.key, func(name string) bool { return s.db.folded(name) == s.db.folded(f.name) })
	return f.value.Tree != nil && (isKey || (inRow || e.row == nil) && (inTable || !e.deleted) && (len(s.only) == 0 || s.only[f.name]))
}

func (s *sink) hasAll(fields, wanted []field) bool {
	return !slices.ContainsFunc(wanted, func(f field) bool {
		_, ok := s.find(fields, f.name)
		return !ok
	})
}

func namesOf(fields []field) (names []string) {
	for _, f := range fields {
		names = append(names, f.name)
	}
	return names
}

func keyText(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return "(" + strings.Join(names, ", ") + ")"
}

// withRemedy completes a constraint violation of an edit.
func (s *sink) withRemedy(e *edit, err error) error {
	if !e.otherKey {
		return fmt.Errorf("%w: add the row that it needs, or drop the constraint until the copy has caught up", err)
	}
	return fmt.Errorf("%w; its primary key is %s, and the key of its source is %s: give it that key, or set pk.fields to let such rows "+
		"replace each other", err, keyText(e.target.table.key), keyText(namesOf(s.recordKey(e))))
}

// followsDelete reports whether an edit is the tombstone after a captured delete event, which has removed the row already.
func (e *edit) followsDelete(t *table) bool {
	return e.record.Value.Tree == nil && e.sequence.IsSecond() && !t.unwrapped
}

func beginsNewKey(r *connect.Record) bool {
	return slices.ContainsFunc(r.Headers, func(h record.Header) bool { return h.Key == origin.HeaderNewKey })
}

// mayRekey reports whether the sink decides the key of a table. Another task might still write by the former key.
func (s *sink) mayRekey(t *table) bool {
	c := s.task.Config
	return t.own && s.db.DropKey != "" && s.task.Count <= 1 && c.Bool("auto.evolve") && s.keyFields == nil && c["insert.mode"] != "insert" &&
		(c["pk.mode"] == "" || c["pk.mode"] == "record_key")
}

// refills reports whether the snapshot after a truncation restores all rows of the table, because only one topic can lead to it.
func (s *sink) refills(e *edit, t *table) bool {
	c := s.task.Config
	return beginsNewKey(e.record) && s.mayRekey(t) &&
		(len(c.List("topics")) == 1 || len(c.List("transforms")) == 0 && strings.Contains(c["table.name.format"], "${topic}"))
}

// followKey alters the key of the sink's own table, and returns the table as it is then. Change events are applied correctly to a
// table without a key, so a crash between two steps only makes them slower.
func (s *sink) followKey(to *target, t *table) (_ *table, err error) {
	if !s.mayRekey(t) {
		return t, nil
	}
	if last := &to.edits[len(to.edits)-1]; last.verb == truncate && beginsNewKey(last.record) && !s.offsetStore.has(last.record.Place) {
		return s.dropKey(to.name, t)
	}
	for i := range to.edits {
		e := &to.edits[i]
		if e.op == "" || e.deleted || e.keys == 0 || !e.otherKey && (len(t.key) > 0 || t.filled) || s.offsetStore.has(e.record.Place) {
			continue
		}
		own := s.recordKey(e)
		if _, lacking := s.gather(t.key, [][]field{own}); lacking != "" || own == nil || t.linked {
			continue
		}
		if len(t.key) == 0 {
			_, rows, err := s.db.all("SELECT 1 FROM " + s.db.table(to.name) + " LIMIT 1")
			if t.filled = len(rows) > 0; t.filled || err != nil {
				return t, err
			}
		}
		if t, err = s.dropKey(to.name, t); err != nil {
			return nil, err
		}
		return s.addKey(to.name, t, namesOf(own))
	}
	return t, nil
}

func (s *sink) dropKey(n tableName, t *table) (*table, error) {
	if len(t.key) == 0 {
		return t, nil
	}
	return s.alter(n, func() error {
		_, rows, err := s.db.all(s.db.DropKey, n.schema, n.name)
		var clauses []string
		for _, row := range rows {
			clauses = append(clauses, cellText(row[0]))
		}
		if err == nil {
			_, err = s.db.exec(s.db.statement("ALTER TABLE ", s.db.table(n), " ", strings.Join(clauses, ", ")))
		}
		return err
	}, func(t *table) bool { return len(t.key) == 0 })
}

// addKey leaves a table without a key if its rows do not fit, as when a key column is new. The source's truncation is still to come then.
func (s *sink) addKey(n tableName, t *table, key []string) (*table, error) {
	st := s.db.statement("ALTER TABLE ", s.db.table(n), " ")
	for _, name := range key {
		c := t.columns[s.db.folded(name)].Column
		if asKey := s.db.conn.Type(c, len(key)); asKey != s.db.conn.Type(c, 0) {
			st.add(fill(s.db.Widen, s.db.quote(c.Name)), " ", asKey, ", ")
		}
	}
	return s.alter(n, func() error {
		_, err := s.db.exec(st.add("ADD PRIMARY KEY (", s.db.quoteAll(key), ")"))
		s.task.Logger.Info("table gets a new key", "identity", n.String(), "err", err)
		return err
	}, func(*table) bool { return true })
}

// noteKeys keeps what the decided edits of a batch show about the keys of a table's records.
func (s *sink) noteKeys(to *target, t *table) {
	var first []field
	for i := range to.edits {
		e := &to.edits[i]
		t.otherKey, t.unwrapped = t.otherKey || e.otherKey, t.unwrapped || e.op == "" && !e.deleted
		if e.verb == leave || e.verb == truncate {
			continue
		}
		if first == nil {
			first = e.fields[:e.keys]
		}
		to.mixedKeys = to.mixedKeys || !slices.EqualFunc(first, e.fields[:e.keys], func(a, b field) bool { return a.name == b.name })
		if t.recordKey == nil {
			t.recordKey = s.recordKey(e)
		}
	}
}

package sql

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// verb is the operation on a row.
type verb uint8

const (
	leave verb = iota
	insert
	upsert
	update
	patch // an update, then an insert if no row matched; it needs neither all columns nor a constraint on the key
	remove
	removeOne // one of the rows that have all its values
	truncate
)

// field is a value with the name of its column.
type field struct {
	name  string
	value data.Value
	note  change.Note
}

// edit is what one record does to its table.
type edit struct {
	record  *connect.Record
	index   int // of the record in its batch
	target  *target
	op      string // of an envelope
	row     []field
	deleted bool
	partial bool // row lacks an unchanged value
	noted   bool // its fields may have notes

	sequence origin.Sequence
	captured bool
	isChange bool // a change event, which must be applied exactly, or the copy differs from its source
	// half marks the row before or after an update without a key. The two become a delete and an insert if the table has no key
	// either, or if its key changes, since another row may have that key until later in the transaction.
	half  bool
	other []field

	// The remaining fields depend on the table.
	verb    verb
	fields  []field  // those of the key come first
	keys    int      // the number of key fields
	columns []string // of cells
	cells   []any
	plan    *plan // that has decided it, or nil

	otherKey   bool // the record's key is not the table's
	incomplete bool // it has inserted a partial row
	ownKeys    int  // how many of keys are the record's, if the others may have changed

	differences map[string]string // warnings to store, by subject
}

// target is a table with the edits of a batch for it, in their order.
type target struct {
	name  tableName
	edits []edit
	table *table // nil if the table does not exist and there is nothing to write

	mixedKeys bool     // its edits find their rows by different columns
	warned    []string // see takesWarning
}

// sourceField stands in table.name.format for a field of an envelope's source.
var sourceField = regexp.MustCompile(`\$\{source\.(\w+)\}`)

// sort also includes records that are already written, since one of them may be a rejected record whose dead letter was lost in a
// crash.
func (s *sink) sort(records []connect.Record) (targets []*target, err error) {
	byTopic, bySource := map[string]*target{}, sourceField.MatchString(s.task.Config["table.name.format"])
	for i := range records {
		r := &records[i]
		if bySource && r.Value.Tree == nil { // the deletion before it has named the table
			continue
		}
		t := byTopic[r.Topic]
		if t == nil || bySource {
			name, err := s.tableOf(r)
			if err != nil {
				return nil, err
			}
			if j := slices.IndexFunc(targets, func(t *target) bool { return t.name == name }); j >= 0 {
				t = targets[j]
			} else {
				if t = (&target{name: name}); targets == nil { // it is often the only one
					t.edits = s.buffers.edits.take(len(records))[:0]
				}
				targets = append(targets, t)
			}
			byTopic[r.Topic] = t
		}
		if err := s.addEdits(t, r, i); err != nil {
			return nil, err
		}
	}
	return targets, nil
}

func (s *sink) tableOf(r *connect.Record) (_ tableName, err error) {
	c, _ := change.Of(r.Value)
	filled := func(format string) string {
		format = sourceField.ReplaceAllStringFunc(format, func(placeholder string) string {
			v, _ := c.Source.Field(sourceField.FindStringSubmatch(placeholder)[1])
			if v.Tree == nil {
				err = unfit("the record is no envelope with the %s that table.name.format asks for", placeholder)
			}
			return textOf(v)
		})
		return s.name(strings.ReplaceAll(format, "${topic}", strings.ReplaceAll(r.Topic, ".", "_")))
	}
	// The dot of a placeholder does not end a schema.
	format := parseTableName(strings.ReplaceAll(s.task.Config["table.name.format"], "${source.", "${source\x00"))
	restored := strings.NewReplacer("\x00", ".").Replace
	name := tableName{filled(restored(format.schema)), filled(restored(format.name))}
	return name, err
}

func (s *sink) addEdits(t *target, r *connect.Record, index int) error {
	c, _ := change.Of(r.Value)
	row, deleted := c.After, false
	if c.Op == "" || c.Op == change.OpDelete {
		row, deleted = change.Row(r.Value)
	}
	exact, err := change.ExactOf(r.Headers)
	if err != nil {
		return unfit("its header %s cannot be read", change.HeaderExact)
	}
	e, notes := edit{record: r, index: index, target: t, op: c.Op, deleted: deleted}, exact.After
	e.sequence, e.captured = origin.Captured(r.Headers)
	e.isChange = e.captured || e.op != ""
	if deleted {
		notes = exact.Before
	}
	e.noted = notes != nil
	var ok bool
	if e.row, e.partial, ok = s.rowOf(row, notes); !ok && row.Tree != nil {
		return unfit("the value has no fields to make columns of: check value.converter, or give it a name with the transform HoistField")
	}
	if c.Op == change.OpUpdate && r.Key.Tree == nil && c.Before.Tree != nil {
		gone := e
		gone.row, _, _ = s.rowOf(c.Before, exact.Before)
		gone.deleted, gone.half, gone.other, e.half, e.other = true, true, e.row, true, gone.row
		t.edits = append(t.edits, gone)
	}
	t.edits = append(t.edits, e)
	return nil
}

// rowOf omits the values that were not sent.
func (s *sink) rowOf(row data.Value, notes map[string]change.Note) (fields []field, partial, ok bool) {
	row, partial = change.Available(row)
	fields, ok = fieldsOf(row, &s.buffers.fields)
	if notes != nil {
		for i := range fields {
			fields[i].note = notes[fields[i].name]
		}
		all := len(fields)
		fields = slices.DeleteFunc(fields, func(f field) bool { return f.note.Text == change.Unavailable })
		partial = partial || len(fields) < all
	}
	return s.named(fields), partial, ok
}

func (s *sink) named(fields []field) []field {
	for i := 0; s.lower && i < len(fields); i++ {
		fields[i].name = s.name(fields[i].name)
	}
	return fields
}

func fieldsOf(v data.Value, room *slab[field]) (fields []field, ok bool) {
	switch tree := v.Tree.(type) {
	case data.Object:
		fields = room.take(len(tree))
		for i, m := range tree {
			fields[i].name, fields[i].value = m.Name, v.Member(i)
		}
		return fields, true
	case data.Map:
		for _, entry := range tree {
			fields = append(fields, field{name: string(data.AppendText(nil, data.Value{Tree: entry.Key})), value: v.Element(entry.Value)})
		}
		return fields, true
	}
	return nil, false
}

// decide sets verb, fields and keys of an edit. t is nil if there is no table yet.
func (s *sink) decide(e *edit, t *table) error {
	c := s.task.Config
	e.verb, e.fields, e.keys = leave, nil, 0
	switch gone := e.deleted || e.op == change.OpTruncate; {
	case gone && (t == nil || !c.Bool("delete.enabled")):
		return nil
	case e.op == change.OpTruncate:
		return s.decideTruncation(e, t)
	}
	key, err := s.keyOf(e, t)
	if err != nil {
		return err
	}
	s.noteTableKey(e, key)
	key = s.guardKey(e, t, key)
	e.fields, e.keys = append(make([]field, 0, len(key)+len(e.row)), key...), len(key)
	if e.verb, err = s.verbOf(e, t); err != nil || e.deleted && e.verb != removeOne {
		return err
	}
	for _, f := range e.row {
		generated := t != nil && len(t.generated) > 0 && t.generated[s.db.folded(f.name)]
		if _, isKey := s.find(key, f.name); !isKey && !generated && (len(s.only) == 0 || s.only[f.name]) {
			e.fields = append(e.fields, f)
		}
	}
	return nil
}

func (s *sink) decideTruncation(e *edit, t *table) error {
	switch enabled := s.task.Config.Bool("truncate.enabled"); {
	case !enabled && (s.task.Has("truncate.enabled") || s.task.Config["connector.class"] == debeziumSink):
		return nil
	case !enabled && !s.refills(e, t):
		return unfit("the record says that its table was truncated: set truncate.enabled to true to empty this one too, or to false to " +
			"leave truncations out")
	case e.sequence.Snapshot && t.cascades:
		return unfit("it is read again from its source, and emptying it would cascade to other tables: drop the foreign keys that refer " +
			"to it until it has caught up")
	}
	const unordered = "table %q was emptied in no order with the other partitions of its topic, so it may differ from its source: "
	switch {
	case s.topic(e).Partitions <= 1:
	case e.sequence.At == connect.Mark{}: // another truncation would have no order either
		e.differs("order", unordered+"empty it, have the source take a snapshot without a truncation, and clear this warning", e.target.name)
	case s.task.Count > 1:
		e.differs("order", unordered+"set tasks.max=1, and read it again with %s --truncate", e.target.name, e.snapshotCommand())
	}
	e.verb, e.target.warned = truncate, nil
	return nil
}

// topic is looked up once for each run of records.
func (s *sink) topic(e *edit) connect.TopicInfo {
	if name := e.record.Place.Topic; s.lastTopic != name && s.task.Topic != nil {
		s.lastTopic = name
		s.lastInfo, _ = s.task.Topic(name)
	}
	return s.lastInfo
}

func (s *sink) verbOf(e *edit, t *table) (verb, error) {
	mode, keyMode := s.task.Config["insert.mode"], s.task.Config["pk.mode"]
	keyed := e.keys > 0
	// Without a key in the record, a row is identified only by all its values.
	byValues := e.op != "" && e.record.Key.Tree == nil && len(e.row) > 0 && s.db.Same != nil && keyMode != "kafka" && keyMode != "none" &&
		mode != "insert" && mode != "update" && s.task.Config.Bool("delete.enabled")
	switch splits := e.half && byValues && (!keyed || !s.sameKey(e)); {
	case e.half && e.deleted && !splits:
		return leave, nil
	case e.deleted && byValues:
		return removeOne, nil
	case splits, e.otherKey && e.record.Key.Tree == nil && mode != "update" && (e.op == change.OpCreate || e.op == change.OpRead):
		return insert, nil
	case e.deleted && keyed && keyMode != "kafka":
		return remove, nil
	case e.deleted && e.followsDelete(t):
		return leave, nil
	case e.deleted && e.op == "" && (len(t.key) == 0 || keyMode == "none" || keyMode == "kafka"):
		return leave, s.checkAppending(e) // a tombstone means nothing to an append-only table
	case e.deleted:
		return leave, unfit("the deletion names no row of the table: set pk.fields, or delete.enabled to false")
	case mode == "insert", mode == "" && !keyed && e.op != change.OpUpdate:
		return insert, s.checkAppending(e)
	case !keyed:
		return leave, unfit("the record has no key to update a row by: set pk.fields, or insert.mode to insert")
	case mode == "update":
		return update, nil
	case t == nil || !e.partial && !t.noUpsert && s.isPrimary(e.fields[:e.keys], t):
		return upsert, nil
	}
	return patch, nil
}

// sameKey reports whether the other half of an update has the key of this one.
func (s *sink) sameKey(e *edit) bool {
	return !slices.ContainsFunc(e.fields[:e.keys], func(f field) bool {
		other, _ := s.find(e.other, f.name)
		return !reflect.DeepEqual(f.value.Tree, other.value.Tree)
	})
}

// checkAppending detects records that represent keyed rows, but would be appended to a table instead of replacing those rows.
func (s *sink) checkAppending(e *edit) error {
	if s.task.Config["insert.mode"] != "" || s.task.Config["pk.mode"] != "" {
		return nil
	}
	const remedy = "give the table a primary key, set pk.mode=record_key and pk.fields, or set insert.mode=insert"
	switch topic, table := e.record.Place.Topic, e.target.name; {
	case s.topic(e).Compacted && !s.task.Legacy:
		return fmt.Errorf("topic %s is compacted, so a record replaces the row of its key, and no column is known for that: %s", topic, remedy)
	case s.topic(e).Compacted, e.captured && e.record.Key.Tree != nil && !s.topic(e).Stream:
		const appended = "table %q gets a new row for each change of a key in topic %s. To append, set " +
			"insert.mode=insert. Otherwise remove its outdated rows, and give it a primary key, or set pk.mode=record_key and pk.fields"
		if e.deleted { // it writes nothing, so it has no transaction to store a warning in
			s.warn(s.differenceID(e, subjectAppended), appended, table, topic)
		} else if s.takesWarning(e, subjectAppended) {
			e.differs(subjectAppended, appended, table, topic)
		}
	}
	return nil
}

func (s *sink) isPrimary(key []field, t *table) bool {
	return len(key) == len(t.key) && !slices.ContainsFunc(t.key, func(name string) bool {
		_, ok := s.find(key, name)
		return !ok
	})
}

func (s *sink) find(fields []field, name string) (field, bool) {
	for _, f := range fields {
		if s.sameName(f.name, name) {
			return f, true
		}
	}
	return field{}, false
}

func (s *sink) sameName(a, b string) bool { return a == b || s.db.Fold && strings.EqualFold(a, b) }

// keyOf returns nil if a row has no key and needs none.
func (s *sink) keyOf(e *edit, t *table) ([]field, error) {
	mode, names := s.task.Config["pk.mode"], s.keyFields
	own, structured := keyFieldsOf(e.record)
	own, topic := s.named(own), s.topic(e)
	switch {
	case mode == "none":
		return nil, nil
	case mode == "kafka":
		return placeKey(names, e.record.Place), nil
	case mode == "record_key" && names == nil && structured:
		return wholeKey(own)
	case names == nil && t != nil:
		names = t.key
	}
	asked := mode != "" || s.keyFields != nil
	if (asked || topic.Compacted) && !structured && len(names) == 1 && (mode != "record_value" || e.deleted) {
		own = []field{{name: names[0], value: e.record.Key}}
	}
	places := [][]field{e.row, own}
	if mode == "record_key" {
		places = places[1:]
	}
	key, missing := s.gather(names, places)
	switch {
	case key != nil:
		return key, nil
	case asked && names == nil:
		return nil, unfit("neither the record nor the table names the columns of the key: set pk.fields")
	case asked:
		return nil, unfit("the record has no value for %q, which is part of the key: check pk.mode, pk.fields and key.converter", missing)
	case structured && !topic.Stream && (t == nil || e.op != "" || topic.Compacted && !s.task.Legacy):
		return wholeKey(own)
	}
	return nil, nil
}

// gather takes each name from the first source that has a value for it. If none has, it returns nil and that name.
func (s *sink) gather(names []string, places [][]field) (key []field, missing string) {
	for _, name := range names {
		var f field
		for _, place := range places {
			if f.value.Tree == nil && f.note.Text == "" {
				f, _ = s.find(place, name)
			}
		}
		f.name = name
		if f.value.Tree == nil && f.note.Text == "" {
			return nil, name
		}
		key = append(key, f)
	}
	return key, ""
}

func wholeKey(key []field) ([]field, error) {
	if len(key) > maxKeyColumns {
		return nil, unfit("the key has more than %d fields: choose some with pk.fields", maxKeyColumns)
	}
	for _, f := range key {
		if f.value.Tree == nil {
			return nil, unfit("the field %q of the key is null", f.name)
		}
	}
	return key, nil
}

func placeKey(names []string, at connect.Place) []field {
	if names == nil {
		names = []string{"__connect_topic", "__connect_partition", "__connect_offset"}
	}
	return []field{
		{name: names[0], value: data.Text(at.Topic)},
		{name: names[1], value: data.Value{Schema: &data.Schema{Type: data.TypeInt32}, Tree: int32(at.Number)}},
		{name: names[2], value: data.Value{Tree: int64(at.Offset)}},
	}
}

package sql

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// verb is what is done with a row.
type verb uint8

const (
	leave verb = iota
	insert
	upsert
	update
	patch // an update, and an insert where that finds no row: it needs neither all columns nor a constraint on the key
	remove
	truncate
)

// field is a value with the name of its column.
type field struct {
	name  string
	value data.Value
}

// edit is what one record does to its table.
type edit struct {
	record  *connect.Record
	op      string // of an envelope
	row     []field
	deleted bool
	partial bool // row lacks a value that has not changed

	// What follows depends on the table.
	verb    verb
	fields  []field  // those of the key come first
	keys    int      // how many they are
	columns []string // of cells
	cells   []any
}

// target is a table with the edits of a batch for it, in their order.
type target struct {
	name  tableName
	edits []edit
}

// sort also takes the records that are written already: one of them may be a refused one whose dead letter was lost in a crash.
func (s *sink) sort(records []connect.Record) (targets []*target, err error) {
	format := parseTableName(s.task.Config["table.name.format"])
	byTopic := map[string]*target{}
	for i := range records {
		r := &records[i]
		t := byTopic[r.Topic]
		if t == nil {
			topic := strings.ReplaceAll(r.Topic, ".", "_")
			name := tableName{strings.ReplaceAll(format.schema, "${topic}", topic), strings.ReplaceAll(format.name, "${topic}", topic)}
			if j := slices.IndexFunc(targets, func(t *target) bool { return t.name == name }); j >= 0 {
				t = targets[j]
			} else {
				t = &target{name: name}
				targets = append(targets, t)
			}
			byTopic[r.Topic] = t
		}
		e, err := readEdit(r)
		if err != nil {
			return nil, err
		}
		t.edits = append(t.edits, e)
	}
	return targets, nil
}

func readEdit(r *connect.Record) (edit, error) {
	c, _ := change.Of(r.Value)
	row, deleted := change.Row(r.Value)
	e := edit{record: r, op: c.Op, deleted: deleted}
	row, e.partial = change.Available(row)
	var ok bool
	if e.row, ok = fieldsOf(row); !ok && row.Tree != nil {
		return e, unfit("the value has no fields to make columns of: look at value.converter, or give it a name with the transform HoistField")
	}
	return e, nil
}

func fieldsOf(v data.Value) (fields []field, ok bool) {
	switch tree := v.Tree.(type) {
	case data.Object:
		fields = make([]field, len(tree))
		for i, m := range tree {
			fields[i] = field{m.Name, v.Member(i)}
		}
		return fields, true
	case data.Map:
		for _, entry := range tree {
			fields = append(fields, field{string(data.AppendText(nil, data.Value{Tree: entry.Key})), v.Element(entry.Value)})
		}
		return fields, true
	}
	return nil, false
}

// decide sets verb, fields and keys of an edit. t is nil where there is no table yet.
func (s *sink) decide(e *edit, t *table) error {
	c := s.task.Config
	e.verb, e.fields, e.keys = leave, nil, 0
	switch gone := e.deleted || e.op == change.OpTruncate; {
	case gone && (t == nil || !c.Bool("delete.enabled")):
		return nil
	case e.op == change.OpTruncate && !c.Bool("truncate.enabled"):
		return unfit("the record says that its table was truncated: set truncate.enabled to empty this one too")
	case e.op == change.OpTruncate:
		e.verb = truncate
		return nil
	}
	key, err := s.keyOf(e, t)
	if err != nil {
		return err
	}
	e.fields, e.keys = append(make([]field, 0, len(key)+len(e.row)), key...), len(key)
	if e.verb, err = s.verbOf(e, t); err != nil || e.deleted {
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

func (s *sink) verbOf(e *edit, t *table) (verb, error) {
	mode, keyMode := s.task.Config["insert.mode"], s.task.Config["pk.mode"]
	switch keyed := e.keys > 0; {
	case e.deleted && keyed && keyMode != "kafka":
		return remove, nil
	case e.deleted && e.op == "" && (len(t.key) == 0 || keyMode == "none" || keyMode == "kafka"):
		return leave, nil // a tombstone means nothing to a table that only collects
	case e.deleted:
		return leave, unfit("the deletion names no row of the table: set pk.fields, or delete.enabled to false")
	case mode == "insert", mode == "" && !keyed && e.op != change.OpUpdate:
		return insert, nil
	case !keyed:
		return leave, unfit("the record has no key to update a row by: set pk.fields, or insert.mode to insert")
	case mode == "update":
		return update, nil
	case t == nil || !e.partial && s.isPrimary(e.fields[:e.keys], t):
		return upsert, nil
	}
	return patch, nil
}

func (s *sink) isPrimary(key []field, t *table) bool {
	return len(key) == len(t.key) && !slices.ContainsFunc(t.key, func(name string) bool {
		_, ok := s.find(key, name)
		return !ok
	})
}

func (s *sink) find(fields []field, name string) (data.Value, bool) {
	for _, f := range fields {
		if f.name == name || s.db.Fold && strings.EqualFold(f.name, name) {
			return f.value, true
		}
	}
	return data.Value{}, false
}

// keyOf is nil where a row has no key, and needs none.
func (s *sink) keyOf(e *edit, t *table) ([]field, error) {
	mode, names := s.task.Config["pk.mode"], s.keyFields
	own, structured := fieldsOf(e.record.Key)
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
	if asked && !structured && len(names) == 1 && (mode != "record_value" || e.deleted) {
		own = []field{{names[0], e.record.Key}}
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
		return nil, unfit("the record has no value for %q, which is part of the key: look at pk.mode, pk.fields and key.converter", missing)
	case structured && (t == nil || e.op != ""):
		return wholeKey(own)
	}
	return nil, nil
}

// gather takes each name from the first place that has a value for it; nil, and a name, where none has.
func (s *sink) gather(names []string, places [][]field) (key []field, missing string) {
	for _, name := range names {
		var v data.Value
		for _, place := range places {
			if v.Tree == nil {
				v, _ = s.find(place, name)
			}
		}
		if v.Tree == nil {
			return nil, name
		}
		key = append(key, field{name, v})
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
		{names[0], data.Text(at.Topic)},
		{names[1], data.Value{Schema: &data.Schema{Type: data.TypeInt32}, Tree: int32(at.Number)}},
		{names[2], data.Value{Tree: int64(at.Offset)}},
	}
}

package iceberg

// A row of an upserted table is identified by values in its columns, so that the index can be built again from the files:
//
//	the record has                                      the key's columns are
//	the setting id-columns                              those
//	a key whose fields are in its row, with a schema    those fields
//	  or in a change event
//	any other key                                       ms_key, with the key as text
//	a change event without a key                        all; several rows may then be equal
//
// When a source's key changes, the buffered rows are committed and the index is built for the new key.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/columns"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/table"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// maxKeyChanges is how often a table's key may change in an hour. Without a key, each new column counts.
const maxKeyChanges = 50

// identity says what identifies a record's row.
type identity struct {
	fields  data.Object // only their names count; nil: ms_key
	repeats bool
	all     bool // every column of the table, because the record may leave out its nulls
}

// upsertPlan is what a record does to an upserted table.
type upsertPlan struct {
	identity
	row, former   columns.Row
	puts, deletes bool
}

func (t *target) planUpsert(e *edit, gone bool) (p upsertPlan, err error) {
	value := e.Value
	if e.Op != "" {
		value = e.After
	}
	if p.puts = !gone; p.puts {
		if p.row, err = t.rowOf(e, value, e.exact.After); err != nil {
			return p, err
		}
	}
	key := keyFields(e)
	_, hasFields := key.Tree.(data.Object)
	mayUseFields := !t.Ledger.Raw && !t.hasTextKey()
	// A compacted topic takes only records with a key, so one without is from before it was compacted. A key may still be read as
	// null, as under a SQL declaration without key columns. An unwrapped captured row has no other way to name its former version.
	hasUnreadKey := (e.topic.Compacted || e.captured && e.Op == "") && e.StoredKey != nil
	switch isChange := e.captured || e.Op != ""; {
	case t.idColumns != nil:
		return p, t.planByColumns(e, &p)
	case key.Tree == nil && isChange && !hasUnreadKey:
		return p, t.planWithoutKey(e, &p)
	case key.Tree == nil && !hasUnreadKey:
		return p, unfit("the record has no key to identify its row, or one that is read as null, as under a SQL declaration without key "+
			"columns: set %s or mode=append, and build the table again", keyIDColumns)
	case gone && t.hasKey(key), hasFields && (isChange || key.Schema != nil) && mayUseFields && (gone || isKeyInRow(key, value)):
		p.fields, p.former = key.Tree.(data.Object), columns.Row{Members: key.Tree.(data.Object), Schema: key.Schema, Plain: key.Schema == nil}
	case len(t.KeyColumns()) > 0 && !t.hasTextKey() && !t.Ledger.Key.Repeats:
		return p, unfit("the record's key is not that of the table's rows, or differs from the row's fields of the same names: check " +
			"key.converter, and that transforms change both alike")
	default:
		if err := t.checkTextKey(key, gone); err != nil {
			return p, err
		}
		p.row.Key = t.keyText(e, key)
		p.former = columns.Row{Plain: true, Key: p.row.Key}
	}
	p.deletes = gone
	return p, nil
}

// planByColumns takes a former row's identity from the envelope, or else from the key.
func (t *target) planByColumns(e *edit, p *upsertPlan) error {
	for _, name := range t.idColumns {
		p.fields = append(p.fields, data.Member{Name: name})
	}
	has := func(v data.Value) bool {
		return !slices.ContainsFunc(t.idColumns, func(name string) bool { f, _ := v.Field(name); return f.Tree == nil })
	}
	former := e.Before
	_, keyHasFields := e.Key.Tree.(data.Object)
	if p.puts && e.Key.Tree != nil && !keyHasFields && t.Ledger.KeyShape == "" {
		id, _ := data.Value{Schema: p.row.Schema, Tree: p.row.Members}.Field(t.idColumns[0])
		if id.Tree != nil && !bytes.Equal(data.AppendText(nil, id), data.AppendText(nil, e.Key)) {
			t.Ledger.KeyShape = shapeNoID
		}
	}
	if row := (data.Value{Schema: p.row.Schema, Tree: p.row.Members}); p.puts && has(e.Key) && has(row) {
		t.compareIDs(e, row)
	}
	switch {
	case p.puts && !has(data.Value{Tree: p.row.Members}):
		return unfit("the record has no value for a column of %s", keyIDColumns)
	case has(former), p.puts && e.Op != change.OpUpdate && (e.Op != "" || !e.captured): // an unwrapped row may be an update
	case has(e.Key):
		former = e.Key
	case p.puts && keyHasFields && t.Metadata() != nil:
		t.Ledger.Warn("ids", "keeps a row's former version if an update changes a column of "+keyIDColumns+", since its changes lack the "+
			"former row: remove that setting, or capture the table with REPLICA IDENTITY FULL and do not unwrap its changes")
	case p.puts:
	case e.Op == "" && e.captured && e.sequence.IsSecond(): // the tombstone after a delete event
		return nil
	case e.Key.Tree != nil && !keyHasFields && len(t.idColumns) == 1 && t.Ledger.KeyShape != shapeNoID:
		former = data.Value{Tree: data.Object{{Name: t.idColumns[0], Value: e.Key.Tree}}}
	case e.Op == "" && !e.captured:
		return unfit("the tombstone names no row, because its key does not have the values of %s: put them into the keys, or build the "+
			"table again with mode=upsert in place of that setting, so that keys identify its rows", keyIDColumns)
	default:
		return unfit("the deletion has no value for a column of %s: build the table again without that setting, or capture "+
			"the table with REPLICA IDENTITY FULL and do not unwrap its changes", keyIDColumns)
	}
	if p.deletes = has(former); p.deletes {
		p.former = columns.Row{Schema: former.Schema, Plain: former.Schema == nil}
		for _, name := range t.idColumns {
			f, _ := former.Field(name)
			p.former.Members = append(p.former.Members, data.Member{Name: name, Value: f.Tree})
		}
	}
	return nil
}

// compareIDs is for a row whose key has all the id-columns, by which its tombstone would name it.
func (t *target) compareIDs(e *edit, row data.Value) {
	differs := func(name string) bool {
		inKey, _ := e.Key.Field(name)
		inRow, _ := row.Field(name)
		return !reflect.DeepEqual(inKey.Tree, inRow.Tree) && !bytes.Equal(data.AppendText(nil, inKey), data.AppendText(nil, inRow))
	}
	if slices.ContainsFunc(t.idColumns, differs) {
		t.Ledger.Warn("ids in keys", "has rows whose values of "+keyIDColumns+" differ from those in their records' keys, so a tombstone "+
			"would miss its row or delete another. If its topics have tombstones, make both alike, and "+rebuildWords)
	}
	fields, _ := e.Key.Tree.(data.Object)
	isFurther := func(m data.Member) bool { return m.Value != nil && !slices.Contains(t.idColumns, m.Name) }
	if slices.ContainsFunc(fields, isFurther) && e.replacesRows() {
		t.Ledger.Warn("ids of keys", "is identified by only some fields of its records' keys, so different rows may replace and delete each "+
			"other. Unless those fields are unique, remove "+keyIDColumns+" or add the others to it, and "+rebuildWords)
	}
}

func (t *target) planWithoutKey(e *edit, p *upsertPlan) (err error) {
	p.repeats, p.fields, p.all = true, p.row.Members, e.Value.Schema == nil && !e.captured
	if p.deletes = e.Op == change.OpUpdate || e.Op == change.OpDelete; !p.deletes {
		return nil
	}
	if e.Before.Tree == nil {
		return unfit("the change has neither a key nor its former row: give the table a primary key, or REPLICA IDENTITY FULL")
	}
	p.former, err = t.rowOf(e, e.Before, e.exact.Before)
	p.fields, p.former.Record = p.former.Members, nil
	return err
}

// keyFields leaves out the fields of a former key; see origin.HeaderKey.
func keyFields(e *edit) data.Value {
	fields, _ := e.Key.Tree.(data.Object)
	isNull := func(m data.Member) bool { return m.Value == nil }
	for i := 0; i < len(e.Headers) && slices.ContainsFunc(fields, isNull); i++ {
		var names []string
		if h := e.Headers[i]; h.Key == origin.HeaderKey && json.Unmarshal(h.Value, &names) == nil {
			fields = slices.DeleteFunc(slices.Clone(fields), func(m data.Member) bool { return isNull(m) && !slices.Contains(names, m.Name) })
			key := data.Value{Tree: fields}
			if e.Key.Schema != nil {
				key.Schema = &data.Schema{Type: data.TypeStruct}
				isFormer := func(f data.Field) bool { return !slices.Contains(names, f.Name) }
				key.Schema.Fields = slices.DeleteFunc(slices.Clone(e.Key.Schema.Fields), isFormer)
			}
			return key
		}
	}
	return e.Key
}

// isKeyInRow reports whether a key has fields, and the row has the same values for them.
func isKeyInRow(key, row data.Value) bool {
	fields, _ := key.Tree.(data.Object)
	for i, m := range fields {
		in, ok := row.Field(m.Name)
		if !ok || !reflect.DeepEqual(in.Tree, m.Value) && !bytes.Equal(data.AppendJSON(nil, in), data.AppendJSON(nil, key.Member(i))) {
			return false
		}
	}
	return len(fields) > 0
}

// hasKey reports whether the fields of a record's key are the table's key. A tombstone in plain JSON shows in no other way that it belongs
// to change events.
func (t *target) hasKey(key data.Value) bool {
	members, _ := key.Tree.(data.Object)
	fields, _ := t.Fields()
	return len(members) > 0 && len(members) == len(t.KeyColumns()) && !slices.ContainsFunc(members, func(m data.Member) bool {
		return !slices.Contains(t.KeyColumns(), columns.Index(fields, columns.NameOf(m.Name)))
	})
}

func (t *target) hasTextKey() bool {
	fields, _ := t.Fields()
	at := t.KeyColumns()
	return len(at) == 1 && fields[at[0]].Name == columns.Key
}

// The values of Ledger.KeyShape.
const (
	shapeTransformed = "object" // transforms have given the rows keys with fields
	shapeNoID        = "no id"  // a key was not the value of id-columns
)

// keyReading identifies the settings that may change a row's key.
func keyReading(c connect.Config) string {
	settings := []any{cmp.Or(c["key.converter"], "auto"), c.Below("key.converter."), c["transforms"], c.Below("transforms.")}
	if predicates := c.Below("predicates."); len(predicates) > 0 {
		settings = append(settings, predicates)
	}
	text, _ := json.Marshal(settings)
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text))
}

// noteKeyReading warns if an upserted table has rows that other settings have given their keys, as before a new mask.
func (t *target) noteKeyReading() {
	was := t.Ledger.KeyReading
	if t.Ledger.KeyReading = t.sink.keyReading; was != "" && was != t.sink.keyReading && !t.HasNoRows() {
		subject := fmt.Sprint("reading ", t.sink.keyReading, " ", t.Ledger.Snapshot) // to accept one change accepts no later one
		t.Ledger.Warn(subject, "has rows that were written with another key.converter or other transforms, and stay "+
			"as they are. If their keys would now differ, updates and deletes miss them: "+rebuildWords)
	}
}

// checkTextKey notices keys whose text would not find the rows that they mean.
func (t *target) checkTextKey(key data.Value, gone bool) error {
	switch _, hasFields := key.Tree.(data.Object); {
	case !gone && hasFields && t.sink.task.Config["transforms"] != "":
		t.Ledger.KeyShape = shapeTransformed
	case gone && !hasFields && t.Ledger.KeyShape == shapeTransformed:
		return unfit("the tombstone has a simple key, and the transforms have given the table's rows keys with fields, so it names no row")
	}
	return nil
}

// keyText returns the value of ms_key, which is valid until the next call. Bytes that are no text look as in PostgreSQL.
func (t *target) keyText(e *edit, key data.Value) []byte {
	t.key = t.sink.appendExact(append(t.key[:0], 0)[:0], "key.converter", key, e.StoredKey) // not nil, since an empty key is a key
	// Different keys may all be read as null. A hash keeps them apart without spelling them out, though a guess can be checked.
	if key.Tree == nil && len(t.key) == 0 && len(e.StoredKey) > 0 {
		sum := sha256.Sum256(e.StoredKey)
		t.key = hex.AppendEncode(t.key, sum[:sha256.Size/2])
	}
	if !utf8.Valid(t.key) || bytes.IndexByte(t.key, 0) >= 0 || bytes.HasPrefix(t.key, []byte(`\x`)) {
		t.key = hex.AppendEncode([]byte(`\x`), t.key)
	}
	return t.key
}

// encodeKeyed is encode for a row whose key has to be exact.
func (t *target) encodeKeyed(ctx context.Context, e *edit, row *columns.Row, id *identity, dst []byte) (_ []byte, err error) {
	if dst, err = t.encode(ctx, e, row, dst); err != nil || id.repeats {
		return dst, err
	}
	for _, l := range t.encoder.Losses {
		isInKey := slices.ContainsFunc(id.fields, func(m data.Member) bool { return columns.NameOf(m.Name) == l.Column })
		if isInKey && l.What != columns.LostBytes { // that text is unchanged
			return dst, unfit("the sink would have %s in the column %.100q of the key, so different rows might replace each other", l.What, l.Column)
		}
	}
	return dst, nil
}

// followKey gives the table the key of a record whose rows are encoded.
func (t *target) followKey(ctx context.Context, id *identity) error {
	sameName := func(a, b data.Member) bool { return a.Name == b.Name }
	was := &t.identity
	isSame := was.repeats == id.repeats && was.all == id.all && slices.EqualFunc(was.fields, id.fields, sameName)
	if isSame && t.identityVersion == t.version+1 {
		return nil
	}
	key := table.Key{Repeats: id.repeats}
	fields, _ := t.Fields()
	for _, f := range fields {
		named := slices.ContainsFunc(id.fields, func(m data.Member) bool { return columns.NameOf(m.Name) == f.Name })
		if named || id.all && !columns.IsOwn(f.Name) || id.fields == nil && !id.repeats && f.Name == columns.Key {
			key.Columns = append(key.Columns, f.ID)
		}
	}
	if slices.Sort(key.Columns); key.Repeats != t.Ledger.Key.Repeats || !slices.Equal(key.Columns, t.Ledger.Key.Columns) {
		if !t.keyChanges.spend(t.sink.task.Now(), 1, maxKeyChanges) {
			return unfit("the table's records keep changing their key, and each change reads the whole table: give all the same key, "+
				"or set %s", keyIDColumns)
		}
		if t.IsDirty() {
			if err := t.commitRows(ctx); err != nil {
				return err
			}
		}
		if err := t.SetKey(key); err != nil {
			return err
		}
	}
	t.identity, t.identityVersion = *id, t.version+1
	return nil
}

package iceberg

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/columns"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// edit is a record with what its value and headers say about it.
type edit struct {
	*connect.Record
	change.Change // Op is "" unless the value is an envelope
	topic         *topic
	exact         change.Exact
	sequence      origin.Sequence
	captured      bool             // by a connector of this project
	later         []connect.Record // in the same Write
}

// rawSchema is the row of a value without fields.
var rawSchema = &data.Schema{Type: data.TypeStruct, Fields: []data.Field{{Name: "value", Schema: &data.Schema{Type: data.TypeBytes}}}}

func unfit(format string, args ...any) error { return connect.Unfit(fmt.Errorf(format, args...)) }

func waiting(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errWait, fmt.Sprintf(format, args...))
}

// apply buffers what the first record does to the table, and reports whether it does anything.
func (t *target) apply(ctx context.Context, from *topic, records []connect.Record) (applied bool, err error) {
	e := edit{Record: &records[0], topic: from, later: records[1:]}
	if _, mayBeChange := e.Value.Field("op"); mayBeChange { // Of would search a plain row four times
		e.Change, _ = change.Of(e.Value)
	}
	if len(e.Headers) > 0 {
		e.sequence, e.captured = origin.Captured(e.Headers)
		if e.exact, err = change.ExactOf(e.Headers); err != nil {
			return false, unfit("its header %s cannot be read", change.HeaderExact)
		}
	}
	if _, hasSource := e.Source.Tree.(data.Object); !hasSource && !e.captured { // an application's own fields may be called op and after
		e.Change = change.Change{}
	}
	if !t.decided {
		t.decide(&e, records)
	}
	if err := t.checkSource(&e); err != nil {
		return false, err
	}
	switch gone := e.Value.Tree == nil || e.Op == change.OpDelete || e.Op == change.OpTruncate; {
	case !t.Ledger.Upsert:
		applied, err = t.append(ctx, &e)
	case e.Op == change.OpTruncate && (!t.IsEmpty() || len(t.Ledger.Warnings) > 0 && t.sink.task.Config.Bool(keyTruncate)):
		applied, err = t.truncate(&e)
	case gone && t.IsEmpty(): // and a deletion would have to guess the key
	default:
		applied, err = t.upsert(ctx, &e, gone)
	}
	if t.decided = t.decided || applied; applied {
		t.noteUndeclared(&e)
	}
	return applied, err
}

// replacesRows reports whether a record stands for the latest state of its key.
func (e *edit) replacesRows() bool {
	_, hasKeyFields := e.Key.Tree.(data.Object)
	return e.Op != "" || !e.topic.Stream && (e.topic.Compacted || e.captured && hasKeyFields)
}

// decide sets the mode and the shape of a table by its first records.
func (t *target) decide(e *edit, records []connect.Record) {
	mode := t.sink.task.Config[keyMode]
	t.Ledger.Upsert = mode == modeUpsert || mode == modeAuto && t.sink.router.field == nil && (t.idColumns != nil || e.replacesRows())
	t.sink.noteMode(t.Name, &t.Ledger)
	// A stray line of text is a dead letter, also as the first. It comes again without the others when its batch is bisected.
	t.sawFields = t.sawFields || slices.ContainsFunc(records, func(r connect.Record) bool {
		_, hasFields := r.Value.Tree.(data.Object)
		return hasFields && r.Topic == e.Topic
	})
	t.Ledger.Raw = !t.sawFields && e.Value.Tree != nil
}

// checkSource stops at a record that would make the table wrong in silence.
func (t *target) checkSource(e *edit) error {
	c := t.sink.task.Config
	switch {
	case !t.Ledger.Upsert && (t.idColumns != nil || e.replacesRows()) && c[keyMode] == modeAuto:
		other := "To upsert, choose the tables without " + keyRouteField + ", and build those that exist again"
		if t.sink.router.field == nil {
			other = "To upsert, set mode=upsert, which holds for all the connector's tables, and build it again. " + t.rebuildAdvice()
		}
		return waiting("it is appended to, and the records of topic %s now replace or delete rows. To add each as a row, set mode=append. %s",
			e.topic.name, other)
	case len(t.topics) > 0 && !slices.Contains(t.topics, e.topic.name) && isOwnTablePerTopic(c):
		return waiting("it has the rows of topic %s, and the name of topic %s leads to it too: give that topic another connector",
			strings.Join(t.topics, ", "), e.topic.name)
	}
	return nil
}

// rowOf returns the row of a value, which is null in an appended tombstone.
func (t *target) rowOf(e *edit, v data.Value, notes map[string]change.Note) (columns.Row, error) {
	row := columns.Row{Schema: v.Schema, Plain: v.Schema == nil, Record: e.Record}
	members, hasFields := v.Tree.(data.Object)
	switch {
	case v.Tree == nil:
		row.Schema, row.Plain = nil, true
	case t.Ledger.Raw:
		if hasFields {
			t.Ledger.Warn("raw", "has only the column value, because its first record had no fields, and later records have some")
		}
		value := t.sink.appendExact([]byte{}, "value.converter", v, e.StoredValue)
		row.Members, row.Schema, row.Plain = data.Object{{Name: "value", Value: value}}, rawSchema, false
	case !hasFields:
		return row, unfit("the value has no fields to make columns of, unlike the table's other records: check value.converter")
	default:
		row.Members, row.Notes, row.Change = members, notes, t.Ledger.Upsert && (e.captured || e.Op != "")
	}
	return row, nil
}

func (t *target) append(ctx context.Context, e *edit) (applied bool, err error) {
	if e.Value.Tree == nil && e.captured && e.sequence.IsSecond() && t.hasColumn("op") { // the delete event before it is the row
		return false, nil
	}
	notes := e.exact.After
	if e.Op != "" {
		notes = nil
	}
	row, err := t.rowOf(e, e.Value, notes)
	if err != nil {
		return false, err
	}
	hasKeyColumns := e.Value.Schema != nil && isKeyInRow(e.Key, e.Value) // as in a row of SQL
	if e.Key.Tree != nil && !hasKeyColumns && (t.evolves() || t.hasColumn(columns.Key)) {
		row.Key = t.keyText(e, e.Key)
	}
	if t.row, err = t.encode(ctx, e, &row, t.row[:0]); err != nil {
		return false, err
	}
	if err := t.Append(t.row); err != nil {
		return false, connect.Unfit(err)
	}
	switch {
	case e.topic.Stream || t.sink.task.Config[keyMode] != modeAuto:
	case e.captured && e.StoredKey != nil && !t.sink.services.IsEvent(e.sequence.Source, e.Record):
		t.Ledger.Warn("versions", "is appended to, because the keys of its captured rows have no fields, as after ExtractField$Key. So an "+
			"update adds a row, and a delete removes none. Unless they are events, as of an outbox, build it again with mode=upsert")
	case e.Value.Tree == nil && row.Key != nil:
		t.Ledger.Warn("tombstones", "is appended to, so its topic's tombstones delete no rows: if they should, build it again with mode=upsert")
	}
	if row.Captured {
		t.warnOfGuesses()
	}
	if t.noteLosses(e); e.Op != "" && hasLostValues(e.exact) {
		t.Ledger.Warn("exact", "has change events with values that their fields cannot hold, such as NaN; their header ms-exact is not stored")
	}
	return true, nil
}

func hasLostValues(exact change.Exact) bool {
	for _, note := range exact.After {
		if note.Bounds != nil || note.Text != "" && note.Text != change.JSONString && note.Text != change.JSONNull {
			return true
		}
	}
	return false
}

// truncate follows sql-sink.
func (t *target) truncate(e *edit) (applied bool, err error) {
	c := t.sink.task.Config
	// The snapshot after a new key restores all rows, if no other topic has any.
	isRefilled := t.idColumns == nil && len(t.topics) == 1 && t.topics[0] == e.topic.name &&
		slices.ContainsFunc(e.Headers, func(h record.Header) bool { return h.Key == origin.HeaderNewKey })
	switch enabled := c.Bool(keyTruncate); {
	case !enabled && t.sink.task.Has(keyTruncate):
		return false, nil
	case !enabled && !isRefilled:
		return false, unfit("the record says that its table was truncated: set truncate.enabled to true to empty this one too, or to false to " +
			"leave truncations out")
	}
	t.Truncate()
	t.copyWarnings() // the task decides whether the truncation covers them
	t.Ledger.Emptied = append(t.Ledger.Emptied, t.sink.formerTopics(t.Name, t.topics, &t.Ledger)...)
	clear(t.untyped)
	clear(t.searched)
	// The user may have accepted an earlier truncation, or this one in an earlier reading.
	place := fmt.Sprintf("%08x", digest(t.sink.readings[e.Place.Partition], e.Place.Number, e.Place.Offset))
	if e.topic.hint = (hint{}); e.topic.Partitions > 1 && e.sequence.At == (connect.Mark{}) {
		t.Ledger.Warn("order "+place, "was emptied in no order with the other partitions of its topic, so it may differ from its source")
	}
	if others := slices.DeleteFunc(slices.Clone(t.topics), func(name string) bool { return name == e.topic.name }); len(others) > 0 {
		t.Ledger.Warn("shared "+place, fmt.Sprintf("was emptied by a truncation in topic %s, and so lacks the earlier rows of %.200s: take a "+
			"snapshot of those without a truncation and accept this, since a rebuild may repeat it", e.topic.name, strings.Join(others, ", ")))
	}
	return true, t.dropHistory()
}

// maxEncodings bounds how often the two rows of one change are encoded. A column needs at most four rounds to become a string for both.
const maxEncodings = 10

// upsert deletes the row that a record replaces or deletes, unless its key does that, and adds its new row.
func (t *target) upsert(ctx context.Context, e *edit, gone bool) (applied bool, err error) {
	plan, err := t.planUpsert(e, gone)
	if err != nil || !plan.puts && !plan.deletes {
		return false, err
	}
	t.noteKeyReading()
	for version, round := -1, 0; version != t.version; round++ { // the columns for one row may change the encoding of the other
		if round == maxEncodings {
			return false, unfit("the change's former row and its new one keep needing different types for a column: set %s, so that only "+
				"those columns of the former row count", keyIDColumns)
		}
		if version = t.version; plan.deletes {
			if t.former, err = t.encodeKeyed(ctx, e, &plan.former, &plan.identity, t.former[:0]); err != nil {
				return false, err
			}
		}
		if plan.puts {
			if t.row, err = t.encodeKeyed(ctx, e, &plan.row, &plan.identity, t.row[:0]); err != nil {
				return false, err
			}
		}
	}
	if err := t.followKey(ctx, &plan.identity); err != nil {
		return false, err
	}
	if isReplaced := plan.deletes && plan.puts && !plan.repeats && t.SameKey(t.former, t.row); plan.deletes && !isReplaced {
		t.Delete(t.former)
	}
	if plan.puts {
		t.Put(t.row, t.encoder.Unsent)
		if t.noteLosses(e); len(t.encoder.Guessed) > 0 && e.captured && t.sink.task.Config["transforms"] != "" {
			t.warnOfGuesses() // a transform may have put text under the name of bytes, which no snapshot corrects
		}
	}
	return true, nil
}

// appendExact appends a key or a value as text or bytes. The converter auto reads "a" and a as the same text, and [1, 2] and [1,2] as
// the same array, so it takes the stored bytes instead, unless they have a schema or a transform may have changed the value.
func (s *sink) appendExact(dst []byte, converter string, v data.Value, stored []byte) []byte {
	c := s.task.Config
	isGuessed := stored != nil && c["transforms"] == "" && cmp.Or(c[converter], "auto") == "auto"
	hasSchema := convert.HasSchemaID(stored) || v.Schema != nil && bytes.HasPrefix(stored, []byte(`{"schema"`))
	if isGuessed && !hasSchema {
		return append(dst, stored...)
	}
	if v.Tree == nil {
		return dst
	}
	return data.AppendText(dst, v)
}

func (t *target) hasColumn(name string) bool {
	fields, _ := t.Fields()
	return columns.Index(fields, name) >= 0
}

// subjectUndeclared is stored.
const subjectUndeclared = "undeclared"

func (t *target) noteUndeclared(e *edit) {
	leavesOut := t.sink.services.LeavesOut
	if leavesOut == nil || e.StoredValue == nil || t.Ledger.Warnings[subjectUndeclared] != "" {
		return
	}
	if leavesOut(e.topic.name, e.StoredKey, e.StoredValue) {
		t.Ledger.Warn(subjectUndeclared, fmt.Sprintf("has the columns that SQL declares for topic %s, and so lacks other fields of its records, "+
			"or decimal places, first at offset %d of partition %d. Unless they are of a dropped column, declare them with CREATE OR REPLACE, "+
			"and %s",
			e.topic.name, e.Place.Offset, e.Place.Number, rebuildWords))
	}
}

func (t *target) noteLosses(e *edit) {
	for _, l := range t.encoder.Losses {
		if l.What == columns.LostEmpty {
			t.warnOfEmpty(e, l.Column)
			continue
		}
		text := fmt.Sprintf("differs from its source in the column %.100q, where the sink has %s", l.Column, l.What)
		switch l.What {
		case columns.LostBytes:
			text += t.bytesAdvice()
		case columns.LostDouble:
			text += ": to keep its digits, declare all fields of the topic in SQL, this one as a DECIMAL, set " + sqlSetting +
				", and " + rebuildWords
		}
		t.Ledger.Warn(l.Column+" "+l.What, text)
	}
}

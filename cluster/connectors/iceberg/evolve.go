package iceberg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/columns"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// encoding is a target's state for turning records into rows.
type encoding struct {
	encoder  *columns.Encoder // nil after the columns have changed
	version  int              // of the columns in this task attempt
	schemas  []*data.Schema   // recent ones that the columns hold
	inexact  map[string]bool  // the columns for which a rewrite has failed
	untyped  map[string]bool  // those for which learnTypes has
	searched map[string]bool  // those whose files isUnused has read
	hasHuge  bool             // a buffered row may have many values

	typesHeader string            // the last change.HeaderTypes
	types       map[string]string // what it says

	rewrites, keyChanges allowance

	identity        identity // of the last record
	identityVersion int      // one more than the version that it was checked for

	row, former, key []byte
}

// allowance bounds costly work that records cause.
type allowance struct {
	since time.Time
	spent int64
}

// spend reports whether an amount is within what an hour allows, and then counts it.
func (a *allowance) spend(now time.Time, amount, hourly int64) bool {
	if now.Sub(a.since) > time.Hour {
		*a = allowance{since: now}
	}
	if a.spent+amount > hourly {
		return false
	}
	a.spent += amount
	return true
}

const (
	// A table may be rewritten hourlyRewrites times an hour, and more often while it is smaller than smallTableBytes.
	hourlyRewrites  = 10
	smallTableBytes = 64 << 20
	hugeValues      = 2000

	maxKnownSchemas = 8
	maxAskedNames   = 10_000
)

// sqlSetting is for remedies.
const sqlSetting = "schema=sql (every topic of the sink then needs a declaration in SQL)"

// hint has the types that a captured table has in its database, for records in plain JSON.
type hint struct {
	fetched       bool
	arrived       time.Time // sink.arrived when it was fetched
	doubted       time.Time // sink.arrived when doubtsHint last had it fetched
	snapshot      uint64    // one more than the position of the snapshot that the last record was in, or 0
	row, envelope *data.Schema
	asked         map[string]bool // the fields without a column that it was fetched for
}

func (t *target) evolves() bool { return t.sink.task.Config.Bool(keyEvolve) }

// encode appends the encoding of a row, after it has created the table or evolved its columns for that.
func (t *target) encode(ctx context.Context, e *edit, row *columns.Row, dst []byte) ([]byte, error) {
	row.Types, row.Envelope, row.Captured = t.typesOf(e), e.Op != "" && !t.Ledger.Upsert, e.captured
	for {
		encoded, err := t.encodeAlone(ctx, e, row, dst)
		if err != nil || len(t.encoder.Losses) == 0 {
			return encoded, err
		}
		if learned, err := t.learnTypes(ctx, e, row); err != nil || !learned {
			return encoded, err
		}
	}
}

// typesOf returns what a record's change.HeaderTypes says, or nil.
func (t *target) typesOf(e *edit) map[string]string {
	i := slices.IndexFunc(e.Headers, change.IsTypesHeader)
	if i < 0 {
		return nil
	}
	if text := e.Headers[i].Value; string(text) != t.typesHeader {
		t.typesHeader, t.types = string(text), nil
		_ = json.Unmarshal(text, &t.types) // without them, those fields are text
	}
	return t.types
}

// encodeAlone is encode without a look at later records.
func (t *target) encodeAlone(ctx context.Context, e *edit, row *columns.Row, dst []byte) ([]byte, error) {
	hinted := row.Plain && e.captured && t.sink.task.Config[keySchema] != "infer" && t.sink.services.CapturedRow != nil
	if hinted {
		if err := t.setHint(ctx, e, row, e.topic.beginsSnapshot(e.sequence) || !e.topic.fetched); err != nil {
			return dst, err
		}
	}
	if fields, _ := t.Fields(); fields != nil && (row.Plain || row.Record == nil || slices.Contains(t.schemas, row.Schema)) {
		if t.encoder == nil {
			t.encoder = columns.NewEncoder(fields)
		}
		encoded, err := t.encoder.Append(dst, row)
		t.hasHuge = t.hasHuge || t.encoder.Values > hugeValues
		if err == nil && (!hinted || !e.topic.hasNewName(t.encoder.Untyped) && !t.doubtsHint(e, row)) {
			return encoded, nil
		}
		if hinted {
			if err := t.setHint(ctx, e, row, true); err != nil {
				return dst, err
			}
		}
	}
	if err := t.evolve(ctx, e, row); err != nil {
		return dst, err
	}
	fields, _ := t.Fields()
	t.encoder = columns.NewEncoder(fields)
	dst, err := t.encoder.Append(dst, row)
	if t.hasHuge = t.hasHuge || t.encoder.Values > hugeValues; err != nil {
		return dst, connect.Unfit(err)
	}
	if !row.Plain && !slices.Contains(t.schemas, row.Schema) {
		t.schemas = append(t.schemas[max(0, len(t.schemas)-maxKnownSchemas+1):], row.Schema)
	}
	return dst, nil
}

// beginsSnapshot takes each record. The source demands a snapshot after a column has got another type, and that may directly follow
// an earlier one.
func (h *hint) beginsSnapshot(s origin.Sequence) bool {
	was := h.snapshot
	if h.snapshot = 0; s.Snapshot {
		h.snapshot = s.At[0] + 1
	}
	return s.Snapshot && h.snapshot != was
}

// hasNewName reports whether a field without a column is met for the first time.
func (h *hint) hasNewName(names []string) (found bool) {
	for _, name := range names {
		if !h.asked[name] && len(h.asked) < maxAskedNames {
			h.asked[name], found = true, true
		}
	}
	return found
}

// setHint gives a row the types of its source, after asking for them if fetch is set.
func (t *target) setHint(ctx context.Context, e *edit, row *columns.Row, fetch bool) error {
	h := &e.topic.hint
	if fetch {
		schema, err := t.sink.services.CapturedRow(ctx, e.topic.name, t.sink.arrived) // an earlier description may be older than the record
		if err != nil {
			return waiting("the types of its columns come from its database: %v. To infer them from the records, set schema=infer", err)
		}
		if h.fetched, h.arrived, h.row, h.envelope = true, t.sink.arrived, schema, nil; schema != nil {
			h.envelope = &data.Schema{Type: data.TypeStruct, Fields: []data.Field{{Name: "before", Schema: schema}, {Name: "after", Schema: schema}}}
		}
		if h.asked == nil {
			h.asked = map[string]bool{}
		}
	}
	if row.Schema = h.row; row.Envelope {
		row.Schema = h.envelope
	}
	return nil
}

// evolve gives the table the columns that a row needs.
func (t *target) evolve(ctx context.Context, e *edit, row *columns.Row) error {
	c := t.sink.task.Config
	was, lastID := t.Fields()
	options := columns.Options{Rename: c[keyTypeChange] == "rename", NumericAsString: c[keyNumeric] == "string"}
	var failure error
	options.IsUnused = func(column iceberg.Field) (is bool) {
		if failure == nil && t.evolves() {
			is, failure = t.isUnused(ctx, column)
		}
		return is
	}
	is, err := columns.Evolve(was, lastID, row, options)
	if failure != nil {
		return failure
	} else if conflict, isConflict := errors.AsType[*columns.Conflict](err); isConflict {
		return waiting("%v, which Iceberg cannot change it to. %s%s", err, t.conflictRemedy(conflict), t.stateWhileWaiting(e))
	} else if err != nil {
		return connect.Unfit(err)
	}
	if !t.evolves() && was != nil { // it does without the columns that the sink would add
		is.Fields = slices.DeleteFunc(is.Fields, func(f iceberg.Field) bool {
			return f.ID > lastID && columns.IsOwn(f.Name) && f.Name != columns.Key
		})
	}
	switch {
	case was != nil && reflect.DeepEqual(is.Fields, was):
		return nil
	case t.Metadata() == nil:
		err = t.create(ctx, e, is.Fields)
	case !t.evolves():
		return waiting("a record needs a new or a wider column: alter the table, or set %s=true", keyEvolve)
	default:
		err = t.alter(ctx, is)
	}
	t.encoder, t.schemas = nil, nil
	t.version++
	return err
}

// isUnused reports whether a column can be dropped, because it has only nulls and is not needed. That may take a commit.
func (t *target) isUnused(ctx context.Context, column iceberg.Field) (bool, error) {
	fields, _ := t.Fields()
	switch at := columns.Index(fields, column.Name); {
	case at < 0 || !reflect.DeepEqual(fields[at], column) || t.isNeeded(column): // a row may have two fields for one column
		return false, nil
	case t.isEmptied():
		return true, nil
	case t.searched[column.Name]: // two types that take turns would have the table read each time
		return false, nil
	case t.IsDirty():
		if err := t.commitRows(ctx); err != nil {
			return false, err
		}
	}
	if t.searched == nil {
		t.searched = map[string]bool{}
	}
	t.searched[column.Name] = true
	has, err := t.HasValues(ctx, column)
	return !has && err == nil && t.Ledger.Snapshot != 0, err
}

// isNeeded reports whether the key or the partitions have a column, or a part of it.
func (t *target) isNeeded(column iceberg.Field) bool {
	return slices.ContainsFunc(slices.Concat(t.fixedIDs(), t.Metadata().Schema().Identifiers), func(id int) bool {
		_, _, found := iceberg.Schema{Fields: []iceberg.Field{column}}.Path(id)
		return found
	})
}

// dropHistory follows a truncation, and removes what changes of types have left in the columns.
func (t *target) dropHistory() error {
	was, lastID := t.Fields()
	is := columns.WithoutHistory(was, t.isNeeded)
	if !t.evolves() || reflect.DeepEqual(is, was) {
		return nil
	}
	t.encoder, t.schemas = nil, nil
	t.version++
	return t.SetFields(is, lastID)
}

// isEmptied reports whether the sink has written the table, and it has no rows now.
func (t *target) isEmptied() bool { return t.Ledger.Snapshot != 0 && t.HasNoRows() }

// fixedIDs returns the fields of the key and of the partitions.
func (t *target) fixedIDs() (ids []int) {
	if !t.Ledger.Key.Repeats {
		ids = slices.Clone(t.Ledger.Key.Columns)
	}
	for _, spec := range t.Metadata().Specs {
		for _, f := range spec.Fields {
			ids = append(ids, f.SourceID)
		}
	}
	return ids
}

// stateWhileWaiting returns a further sentence if readers may miss rows that the table has had.
func (t *target) stateWhileWaiting(e *edit) string {
	switch {
	case t.isEmptied():
		return ". Until then the table is empty"
	case e.sequence.Snapshot && t.Ledger.Upsert && t.sink.task.Config.Bool(keyTruncate):
		return ". If the present snapshot began with a truncation, the table lacks rows until then"
	}
	return ""
}

// conflictRemedy has a special case for a numeric column into which a transform writes text: a renamed column would split its values, and
// in a key it would repeat rows.
func (t *target) conflictRemedy(c *columns.Conflict) string {
	const rename = "Set type.change=rename to keep its values under another name, and to continue in a new column"
	if !c.IsTextInUnbounded() {
		return rename
	}
	fields, _ := t.Fields()
	if isInKey := !t.Ledger.Key.Repeats && slices.Contains(t.KeyColumns(), columns.Index(fields, c.Column)); isInKey {
		return "The column is part of the key, so the table has to be built again; if a transform masks a numeric without a precision, " +
			"set numeric.unbounded=string first. " + t.rebuildAdvice()
	}
	return rename + ". But if a transform masks this column, and it is a numeric without a precision, set numeric.unbounded=string " +
		"instead, and build the table again. " + t.rebuildAdvice()
}

func (t *target) create(ctx context.Context, e *edit, fields []iceberg.Field) error {
	c := t.sink.task.Config
	if !c.Bool(keyCreate) {
		return waiting("it does not exist: create it, or set %s=true", keyCreate)
	}
	partitions, err := partitionFields(settingOf(c, t.Name, "partition-by", keyPartitionBy), t.Ledger.Upsert, fields)
	if err != nil {
		return waiting("%v", err)
	}
	properties := map[string]string{"write.parquet.compression-codec": c[keyCodec]}
	maps.Copy(properties, c.Below(keyProperties))
	t.topics = []string{e.topic.name}
	properties[iceberg.PropertyTopics], properties[iceberg.PropertyMode] = strings.Join(t.topics, ","), modeName(t.Ledger.Upsert)
	if err = t.Create(ctx, iceberg.Draft{Fields: fields, Partitions: partitions, Properties: properties}); err == nil {
		t.decided = true
		t.sink.task.Logger.Info("table is created", "identity", t.Name.String(), "topic", e.topic.name)
	}
	return err
}

// alter gives an existing table other columns.
func (t *target) alter(ctx context.Context, is columns.Evolved) (err error) {
	was, lastID := t.Fields()
	for _, spec := range t.Metadata().Specs {
		for _, p := range spec.Fields {
			if at := columns.Index(is.Fields, p.Name); at >= 0 && is.Fields[at].ID > lastID { // Spark would reject the table
				return unfit("the new column %.100q would have the name of a partition field: rename it with the transform ReplaceField", p.Name)
			}
		}
	}
	if t.IsDirty() && (is.Retyped || t.hasHuge) { // each element of a buffered list would gain a null for a new field
		if err := t.commitRows(ctx); err != nil {
			return err
		}
	}
	if t.hasHuge = false; is.Retyped {
		err = t.retype(ctx, was, is)
	} else {
		err = t.SetFields(is.Fields, is.LastID)
	}
	for i, f := range was {
		if now := is.Fields[i].Name; err == nil && columns.IsEarlier(f) && now != f.Name {
			t.Ledger.Warn("moved "+f.Name, fmt.Sprintf("has moved the earlier values of a renamed column from the column %.100q to %.100q, "+
				"because a field has come with that name: change the queries that read them", f.Name, now))
		}
	}
	return err
}

// retype rewrites the table, because a field of plain JSON that had only integers has got a fraction.
func (t *target) retype(ctx context.Context, was []iceberg.Field, is columns.Evolved) error {
	for _, id := range t.fixedIDs() {
		_, before, had := iceberg.Schema{Fields: was}.Path(id)
		if _, after, _ := (iceberg.Schema{Fields: is.Fields}).Path(id); had && !reflect.DeepEqual(before, after) {
			return unfit("the field %.100q of its key or its partitions has a fraction, and had only integers so far", before.Name)
		}
	}
	changed := ""
	for i := range was {
		if !reflect.DeepEqual(was[i], is.Fields[i]) {
			changed += was[i].Name + ","
		}
	}
	current, _ := t.Metadata().Snapshot(t.Metadata().CurrentSnapshotID)
	size := current.Total(iceberg.TotalBytes) + 1<<20 // a commit has a cost too
	switch {
	case t.inexact[changed]:
		return connect.Unfit(columns.ErrInexact)
	case !t.rewrites.spend(t.sink.task.Now(), size, hourlyRewrites*max(size, smallTableBytes)):
		return unfit("a field that had only integers has a fraction, and the table was rewritten for that too often in this hour: send the "+
			"record again later, or declare the types with a schema or %s", sqlSetting)
	}
	t.sink.task.Logger.Info("table is rewritten, because a column of integers has got a fraction", "identity", t.Name.String())
	err := t.Retype(ctx, is.Fields, is.LastID, func(row *cell.Value) error { return columns.Retype(row, was, is.Fields) })
	if errors.Is(err, columns.ErrInexact) {
		if t.inexact == nil {
			t.inexact = map[string]bool{}
		}
		t.inexact[changed] = true
		return connect.Unfit(columns.ErrInexact)
	} else if err != nil {
		return fmt.Errorf("rewrite it for a column of doubles: %w", err)
	}
	return nil
}

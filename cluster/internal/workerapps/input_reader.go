package workerapps

// An input with options passes an inputReader on its way to the mailbox, which finds each record's id. For a captured table it also
// turns Debezium's change events into rows. With the id from the key:
//
//	{"id":1}  {"op":"c","after":{"id":1,"n":5}}                   → 1  {"id":1,"n":5}  ms-operation: create
//	{"id":1}  {"op":"d","before":{"id":1,"n":5},"source":{…}}     → 1  null            ms-operation: delete, ms-old-row: {"id":1,"n":5}
//	{"id":1}  null                                                → nothing, because it repeats the delete
//
// A tombstone that follows no delete event is the delete itself: the connector unwraps its rows, or compaction has removed the event.
// The two cases are told apart by a store with one row for each partition, the key of a delete event whose tombstone is still to come.
//
// Rows stay JSON text throughout, so that numbers keep their digits. No error quotes a record.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/schemajson"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/task"
)

// The headers of a row's message.
const (
	operationHeader = "ms-operation"
	oldRowHeader    = "ms-old-row"
	bytesHeader     = "ms-bytes" // of a row with a schema: WorkDetail.bytes_at as JSON. A worker gets that field in its place

	// notFiniteHeader lists, like bytesHeader, the strings that are floats. Any value with a schema has it, if there are such.
	notFiniteHeader = "ms-not-finite"
)

// The values of operationHeader.
const (
	opRead   = "read"
	opCreate = "create"
	opUpdate = "update"
	opDelete = "delete"
	opUpsert = "upsert" // a row without an envelope
)

const pendingDelete = "key"

type (
	inputRecord  = topology.Record[string, []byte]
	inputContext = topology.ProcessorContext[string, []byte]
)

// unreadableError says why a record of an input is no message for any actor.
type unreadableError struct{ error }

// lacksACL reports whether the record may be valid, and only its schema is denied.
func (e unreadableError) lacksACL() bool { return schema.CodeOf(e.error) == schema.Denied }

// messagesOf returns the records of an input with the ids of their actors as keys.
func (h *handler) messagesOf(records topology.Stream[string, []byte], topic string) topology.Stream[string, []byte] {
	o := h.of.InputOptions[topic]
	if o.idSource() == rawKey {
		return records
	}
	deletes := topology.KV(h.of.Name+task.PendingDeleteInfix+topic, serde.String, serde.Bytes)
	options := []topology.Option{topology.Transparent(), topology.OnError(h.onError)}
	if o.Rows {
		options = append(options, topology.Using(deletes))
	}
	return topology.Process(records, func() topology.Processor[string, []byte, string, []byte] {
		return &inputReader{inputOptions: o, app: h.program.app, store: deletes}
	}, options...)
}

// inputReader implements topology.Processor.
type inputReader struct {
	inputOptions
	app           *application
	store         topology.Store[string, []byte]
	deletes       *topology.KeyValue[string, []byte] // only with Rows
	warnedOfMoves bool
}

// Init implements topology.Processor.
func (in *inputReader) Init(ctx *inputContext) (err error) {
	if in.Rows {
		in.deletes, err = topology.Open(ctx, in.store)
	}
	return err
}

// Close implements topology.Processor.
func (*inputReader) Close() error { return nil }

// Process implements topology.Processor.
func (in *inputReader) Process(ctx *inputContext, r inputRecord) error {
	current := in.app.s.revision(in.app.name)
	if current == nil {
		return removed(in.app.name)
	}
	read := in.readRecord
	if in.Rows {
		read = in.readChange
	}
	messages, err := read(current.schemas, r)
	for _, m := range messages {
		ctx.Forward(m)
	}
	return err
}

// unreadable marks the error of a record. That of the registry stays as it is, so that the task waits or stops.
func unreadable(err error) error {
	if isOfRegistry(err) {
		return err
	}
	if schema.CodeOf(err) == schema.Denied {
		err = fmt.Errorf("%w; allow the application's owner to describe it, and produce the dead letter again", err)
	}
	return unreadableError{err}
}

// isOfRegistry blames a denial on the record: the owner reads the input, so the record has the schema of another topic.
func isOfRegistry(err error) bool {
	return schemajson.IsOfRegistry(err) && schema.CodeOf(err) != schema.Denied
}

// readRecord leaves the value as it is.
func (in *inputReader) readRecord(schemas *schemajson.Converter, r inputRecord) (_ []inputRecord, err error) {
	var value []byte
	if in.ValueField != "" && !r.NullValue {
		if value, err = schemajson.OnlyJSON(schemas.Document(r.Value)); err != nil {
			return nil, unreadable(fmt.Errorf("the value: %w", err))
		}
	}
	if r.Key, err = in.idOf(schemas, r, value); err != nil {
		return nil, unreadable(err)
	}
	r.NullKey = false
	return []inputRecord{r}, nil
}

var errTruncated = errors.New("the table was truncated, which no actor is told: their states still reflect the earlier rows. " +
	"Delete those states, or send the actors a message of your own")

func (in *inputReader) readChange(schemas *schemajson.Converter, r inputRecord) ([]inputRecord, error) {
	c := rowChange{op: opDelete}
	if !r.NullValue {
		value, err := schemas.Document(r.Value)
		if err == nil {
			c, err = parseChange(value)
		}
		if err != nil {
			return nil, unreadable(err)
		}
	}
	messages, err := in.route(schemas, r, c)
	if isOfRegistry(err) { // the record comes again, and must then find the store unchanged
		return nil, err
	}
	if repeats, err := in.repeatsDelete(r, c); err != nil || repeats {
		return nil, err
	}
	if err != nil {
		return nil, unreadable(err)
	}
	return messages, nil
}

// repeatsDelete reports whether r is the tombstone of the last delete event, and notes such an event.
func (in *inputReader) repeatsDelete(r inputRecord, c rowChange) (bool, error) {
	switch {
	case r.NullKey:
		return false, nil
	case c.op == opDelete && !r.NullValue:
		return false, in.deletes.Put(pendingDelete, []byte(r.Key))
	}
	key, found, err := in.deletes.Get(pendingDelete)
	if err != nil || !found || string(key) != r.Key {
		return false, err
	}
	return r.NullValue, in.deletes.Delete(pendingDelete)
}

// route returns the messages of a change. An update of the id's field is a delete for one actor, and a create for another. A row
// whose field is null has no actor.
func (in *inputReader) route(schemas *schemajson.Converter, r inputRecord, c rowChange) ([]inputRecord, error) {
	if c.op == opDelete {
		id, err := in.idOf(schemas, r, c.before)
		if err != nil && in.ValueField != "" {
			err = fmt.Errorf("%w; a delete has the old row only with REPLICA IDENTITY FULL or binlog_row_image=FULL, and without unwrap", err)
		}
		return []inputRecord{c.message(r, id)}, err
	}
	id, err := in.idOf(schemas, r, c.after)
	before := fieldsOf(c.before)[in.ValueField]
	mayMove := in.ValueField != "" && (c.op == opUpdate || c.op == opUpsert)
	if mayMove && before == nil && err == nil {
		in.warnOfMoves(schemas, r)
	}
	if !mayMove || before == nil {
		return []inputRecord{c.message(r, id)}, err
	}
	oldID, oldErr := idIn(c.before, in.ValueField, "old row")
	if oldID == id { // also if neither row has an id
		return []inputRecord{c.message(r, id)}, err
	}
	var messages []inputRecord
	if oldErr == nil {
		messages = append(messages, rowChange{op: opDelete, before: c.before, pointers: c.pointers}.message(r, oldID))
	}
	if err == nil {
		messages = append(messages, rowChange{op: opCreate, after: c.after, pointers: c.pointers}.message(r, id))
	}
	return messages, nil
}

// warnOfMoves is for a row whose earlier id is unknown. If the key has the field, the connector has split such an update by itself.
func (in *inputReader) warnOfMoves(schemas *schemajson.Converter, r inputRecord) {
	if in.warnedOfMoves {
		return
	}
	in.warnedOfMoves = true
	if key, err := schemas.Document([]byte(r.Key)); err != nil || fieldsOf(key.JSON)[in.ValueField] == nil {
		in.app.s.ports.Logger.Warn("updates lack the old row, so an actor is not told when a row gets another id; "+
			"set REPLICA IDENTITY FULL, and do not unwrap", "app", in.app.name, "topic", r.Topic, "field", in.ValueField)
	}
}

// idOf returns the id of a record whose value, or row, has this JSON.
func (in *inputReader) idOf(schemas *schemajson.Converter, r inputRecord, value []byte) (string, error) {
	if in.ValueField != "" {
		return idIn(value, in.ValueField, "value")
	}
	if r.NullKey {
		return "", errors.New("the record has no key; take the id from a field of the value")
	}
	key, err := schemajson.OnlyJSON(schemas.Document([]byte(r.Key)))
	if err != nil {
		return "", fmt.Errorf("the key: %w", err)
	}
	if in.Rows {
		key = schemajson.KeyWithInfinities(key, value)
	}
	if in.KeyField != "" {
		return idIn(key, in.KeyField, "key")
	}
	if fields := fieldsOf(key); len(fields) == 1 {
		for name := range fields {
			return idIn(key, name, "key")
		}
	}
	return textOf(key), nil
}

// idIn returns a field of a JSON object as an id. what names the object.
func idIn(object []byte, name, what string) (string, error) {
	switch field := fieldsOf(object)[name]; {
	case field == nil:
		return "", fmt.Errorf("the %s has no field %q for the actor's id", what, name)
	case string(field) == "null" || field[0] == '{' || field[0] == '[':
		return "", fmt.Errorf("the field %q of the %s is null, an object or an array, and so no actor's id", name, what)
	default:
		return textOf(field), nil
	}
}

// textOf returns a JSON string without its quotes, and any other JSON without its white space.
func textOf(value []byte) (text string) {
	var compact bytes.Buffer
	if json.Compact(&compact, value) != nil {
		return string(value)
	}
	if compact.Bytes()[0] != '"' || json.Unmarshal(value, &text) != nil {
		return compact.String()
	}
	return text
}

// fieldsOf returns nil for what is no JSON object.
func fieldsOf(object []byte) (fields map[string]json.RawMessage) {
	if json.Unmarshal(object, &fields) != nil {
		return nil
	}
	return fields
}

// rowChange has nil for a row that its record lacks.
type rowChange struct {
	op            string
	before, after []byte
	pointers      []record.Header // bytesHeader and notFiniteHeader; none without a schema
}

// parseChange applies the rules of change.Of to JSON text. Any other object is a row without an envelope.
func parseChange(value schemajson.Value) (rowChange, error) {
	fields := fieldsOf(value.JSON)
	if fields == nil {
		return rowChange{}, errors.New("the value is neither a change event nor a row")
	}
	object := func(name string) []byte {
		if bytes.HasPrefix(fields[name], []byte("{")) {
			return fields[name]
		}
		return nil
	}
	op, before, after, hasSource := textOf(fields["op"]), object("before"), object("after"), object("source") != nil
	withRow := map[string]string{change.OpRead: opRead, change.OpCreate: opCreate, change.OpUpdate: opUpdate}
	switch {
	case withRow[op] != "" && after != nil:
		return rowChange{withRow[op], before, after, pointersOfRows(value, "/after")}, nil
	case op == change.OpDelete && (before != nil || hasSource):
		return rowChange{op: opDelete, before: before, pointers: pointersOfRows(value, "/after")}, nil
	case op == change.OpTruncate && hasSource:
		return rowChange{}, errTruncated
	}
	return rowChange{op: opUpsert, after: value.JSON, pointers: pointersOfRows(value, "")}, nil
}

// pointersOfRows returns rowChange.pointers. row is the pointer to the new row.
func pointersOfRows(value schemajson.Value, row string) []record.Header {
	if !value.HasSchema {
		return nil
	}
	inRows := func(pointers []string) []string {
		return append(schemajson.Rebase(pointers, row, "/value"), schemajson.Rebase(pointers, "/before", "/old_row")...)
	}
	headers := []record.Header{{Key: bytesHeader, Value: pointersJSON(inRows(value.BytesAt))}}
	if floats := inRows(value.NotFiniteAt); len(floats) > 0 {
		headers = append(headers, record.Header{Key: notFiniteHeader, Value: pointersJSON(floats)})
	}
	return headers
}

func pointersJSON(pointers []string) []byte {
	text, _ := json.Marshal(append([]string{}, pointers...)) // strings have JSON
	return text
}

func (c rowChange) message(r inputRecord, id string) inputRecord {
	isOwn := func(h record.Header) bool {
		return h.Key == operationHeader || h.Key == oldRowHeader || h.Key == bytesHeader || h.Key == notFiniteHeader
	}
	r.Headers = append(slices.DeleteFunc(slices.Clone(r.Headers), isOwn), record.Header{Key: operationHeader, Value: []byte(c.op)})
	if c.before != nil {
		r.Headers = append(r.Headers, record.Header{Key: oldRowHeader, Value: c.before})
	}
	r.Headers = append(r.Headers, c.pointers...)
	r.Key, r.NullKey, r.Value, r.NullValue = id, false, c.after, c.after == nil
	return r
}

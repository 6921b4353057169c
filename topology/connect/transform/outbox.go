package transform

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	updatesKey   = "table.op.invalid.behavior"
	placementKey = "table.fields.additional.placement"
	eventTimeKey = "table.field.event.timestamp"
	versionKey   = "table.field.event.schema.version"
)

var updateBehaviors = []string{"warn", "error", "fatal"}

var eventRouter = connect.Transform{
	Name: "EventRouter", Aliases: []string{debeziumPackage + "outbox.EventRouter"},
	Doc: "Turns the rows that are inserted into an outbox table into events.", New: newEventRouter,
	Keys: []connect.Key{
		{Name: "table.field.event.id", Default: "id", Doc: "the column that becomes the header id"},
		{Name: "table.field.event.key", Doc: "the column that becomes the key; aggregateid unless set"},
		{Name: "table.field.event.payload", Default: "payload", Doc: "the column that becomes the value"},
		{Name: "table.field.event.payload.id", Doc: "the column that becomes the key where table.field.event.key is null"},
		{Name: eventTimeKey, Doc: "the column with the timestamp of the record; ts_ms of the envelope unless set"},
		{Name: versionKey, Doc: "the column with the version of the schema of a value with additional fields"},
		{Name: placementKey, Type: connect.List, Doc: "more columns, as COLUMN:header, COLUMN:envelope or COLUMN:partition, with :NAME"},
		{Name: "table.field.additional.missing", Default: "error", Choices: []string{"error", "ignore"}, Doc: "fail if such a column is missing"},
		{Name: "table.fields.additional.error.on.missing", Type: connect.Bool, Default: "true", Doc: "false leaves out a missing column"},
		{Name: "table.expand.json.payload", Type: connect.Bool, Default: "false", Doc: "a payload of JSON text becomes a struct or an array"},
		{Name: nullsKey, Default: "ignore", Choices: []string{"ignore", "optional_bytes"}, Doc: "drop or keep the payload's null members"},
		{Name: emptiesKey, Default: "ignore", Choices: []string{"ignore", "optional_string"}, Doc: "drop or keep the payload's empty arrays"},
		{Name: "route.by.field", Default: "aggregatetype", Doc: "the column that names the topic"},
		{Name: "route.topic.regex", Default: "(?<routedByValue>.*)", Doc: "a regular expression for the whole value of that column"},
		{Name: "route.topic.replacement", Default: "outbox.event.${routedByValue}", Doc: "the topic, with $1 or ${name} for groups"},
		{Name: "route.tombstone.on.empty.payload", Type: connect.Bool, Default: "false", Doc: "a null or blank payload gives a null value"},
		{Name: updatesKey, Choices: updateBehaviors, Doc: "warn and error drop an update, fatal stops the task; unset, it is an error"},
		{Name: "debezium.op.invalid.behavior", Choices: updateBehaviors, Doc: "the older name of " + updatesKey},
		{Name: "table.field.event.type", Doc: "has no effect, as in Debezium"},
		{Name: "tracing.", Prefix: true, Doc: "has no effect: no spans are recorded"},
	},
}

// placed is a column that is added to the event besides its payload.
type placed struct{ column, place, name string }

// eventSchema is all that the schema of a value with additional fields depends on.
type eventSchema struct {
	row, payload *data.Schema
	routedBy     string
	version      int
}

type outbox struct {
	id, key, otherKey, payload, time, version, routeBy string // columns

	placed      []placed
	wraps       bool // the value is a struct of the payload and additional fields
	skipMissing bool
	tombstones  bool
	updates     string
	topic       renamer
	expansion   *expansion // nil: none
	schemas     cache[eventSchema]
}

func newEventRouter(c connect.Config) (connect.Step, []connect.Problem) {
	otherKey := c["table.field.event.payload.id"]
	o := &outbox{
		id: c["table.field.event.id"], key: cmp.Or(c["table.field.event.key"], otherKey, "aggregateid"), otherKey: otherKey,
		payload: c["table.field.event.payload"], time: c[eventTimeKey], version: c[versionKey], routeBy: c["route.by.field"],
		skipMissing: c["table.field.additional.missing"] == "ignore" || !c.Bool("table.fields.additional.error.on.missing"),
		tombstones:  c.Bool("route.tombstone.on.empty.payload"), updates: cmp.Or(c[updatesKey], c["debezium.op.invalid.behavior"]),
		schemas: cache[eventSchema]{},
	}
	if c.Bool("table.expand.json.payload") {
		o.expansion = newExpansion(c)
	}
	var problems, more []connect.Problem
	o.placed, problems = placements(c)
	o.wraps = slices.ContainsFunc(o.placed, func(p placed) bool { return p.place == "envelope" })
	o.topic, more = newRenamer(c, "route.topic.regex", "route.topic.replacement")
	return o.step, append(problems, more...)
}

func placements(c connect.Config) (all []placed, _ []connect.Problem) {
	names := []string{"payload"}
	for _, spec := range c.List(placementKey) {
		parts := strings.Split(spec, ":")
		if len(parts) < 2 || len(parts) > 3 || slices.Contains(parts, "") {
			return nil, connect.Problemf(placementKey, "takes COLUMN:PLACE or COLUMN:PLACE:NAME, such as type:header:eventType")
		}
		p := placed{column: parts[0], place: strings.ToLower(parts[1]), name: parts[0]}
		if len(parts) == 3 {
			p.name = parts[2]
		}
		switch p.place {
		case "header", "partition":
		case "envelope":
			if slices.Contains(names, p.name) {
				return nil, connect.Problemf(placementKey, "gives the value two fields called %q: name one with COLUMN:envelope:NAME", p.name)
			}
			names = append(names, p.name)
		default:
			return nil, connect.Problemf(placementKey, "takes the places header, envelope and partition")
		}
		all = append(all, p)
	}
	return all, nil
}

func (o *outbox) step(r *connect.Record) (keep bool, err error) {
	c, ok := change.Of(r.Value)
	switch {
	case !ok:
		return r.Value.Tree != nil, nil
	case c.Op == change.OpDelete || c.Op == change.OpTruncate: // the outbox is being cleaned up; its events were routed already
		return false, nil
	case c.Op == change.OpUpdate:
		return false, o.updated()
	}
	err = o.route(r, c.After)
	return err == nil, err
}

// fatalError is a record's error that stops the task regardless of errors.tolerance.
type fatalError struct{ error }

// Unwrap returns the sentinel by which a task recognizes an error that is not limited to one record.
func (fatalError) Unwrap() error { return serde.ErrUnusable }

func (o *outbox) updated() error {
	const what = "a row of the outbox table was updated, and only inserts are events: set " + updatesKey + "=warn to drop updates"
	switch o.updates {
	case "":
		return errors.New(what)
	case "fatal":
		return fatalError{errors.New(what)}
	}
	return nil
}

// columns reads the columns of a row, and keeps the error for the first that is missing.
type columns struct {
	row data.Value
	err error
}

// get returns null for the name "".
func (c *columns) get(name, setting string) data.Value {
	if name == "" {
		return data.Value{}
	}
	v, ok := c.row.Field(name)
	if !ok && c.err == nil {
		c.err = fmt.Errorf("the row has no column %q: check %s, or give the transform a predicate for the outbox table", name, setting)
	}
	return v
}

func (o *outbox) route(r *connect.Record, row data.Value) (err error) {
	c := columns{row: row}
	payload, id := c.get(o.payload, "table.field.event.payload"), c.get(o.id, "table.field.event.id")
	key, by := c.get(o.key, "table.field.event.key"), c.get(o.routeBy, "route.by.field")
	at, version := c.get(o.time, eventTimeKey), c.get(o.version, versionKey)
	if key.Tree == nil {
		key = c.get(o.otherKey, "table.field.event.payload.id")
	}
	if c.err != nil {
		return c.err
	}
	if by.Tree == nil {
		return fmt.Errorf("the row has no value in the column %q to name its topic", o.routeBy)
	}
	routedBy := string(data.AppendText(nil, by))
	topic, _ := o.topic(routedBy)
	if err := Route(r, topic); err != nil {
		return err
	}
	if r.Time, err = eventTime(r, at); err != nil {
		return err
	}
	r.Key, r.Headers = key, append(slices.Clip(r.Headers), headerOf("id", id))
	fields, err := o.place(r, row)
	if err != nil {
		return err
	}
	r.Value, err = o.value(payload, fields, eventSchema{row: row.Schema, routedBy: routedBy}, version)
	return err
}

// place gives r its additional headers and its partition, and returns the additional fields of its value.
func (o *outbox) place(r *connect.Record, row data.Value) (fields []namedValue, err error) {
	c := columns{row: row}
	for _, p := range o.placed {
		v := c.get(p.column, placementKey)
		switch n, whole := smallNumber(v.Tree); {
		case c.err != nil && !o.skipMissing:
			return nil, c.err
		case c.err != nil:
			c.err = nil
		case p.place == "header":
			r.Headers = append(r.Headers, headerOf(p.name, v))
		case p.place == "envelope":
			fields = append(fields, namedValue{p.name, v})
		case v.Tree == nil || r.Place.Topic != "": // in a sink, Place is where the record was read
		case !whole:
			return nil, fmt.Errorf("the column %q has no number of a partition: check %s", p.column, placementKey)
		default:
			r.Place.Number, r.Pinned = record.Partition(n), true
		}
	}
	return fields, nil
}

type namedValue struct {
	name string
	data.Value
}

func (o *outbox) value(payload data.Value, fields []namedValue, key eventSchema, version data.Value) (v data.Value, err error) {
	if o.tombstones && isBlank(payload.Tree) {
		return data.Value{}, nil
	}
	if o.expansion != nil {
		payload = o.expansion.expand(payload)
	}
	if !o.wraps {
		return payload, nil
	}
	fields = slices.Insert(fields, 0, namedValue{"payload", payload})
	members := make(data.Object, len(fields))
	for i, f := range fields {
		members[i] = data.Member{Name: f.name, Value: f.Tree}
	}
	v.Tree = members
	if key.row == nil {
		return v, nil
	}
	n, whole := smallNumber(version.Tree)
	if !whole && version.Tree != nil {
		return v, fmt.Errorf("the column %q has no number of a version: check %s", o.version, versionKey)
	}
	key.payload, key.version = payload.Schema, n
	v.Schema, err = o.schemas.get(key, func() (*data.Schema, error) { return key.with(fields), nil })
	return v, err
}

// with names the schema as Debezium does: shop.outbox.Value becomes shop.outbox.Order.Value.
func (e eventSchema) with(fields []namedValue) *data.Schema {
	s := &data.Schema{Type: data.TypeStruct, Name: e.routedBy, Version: e.version}
	if dot := strings.LastIndexByte(e.row.Name, '.'); dot >= 0 {
		s.Name = e.row.Name[:dot+1] + e.routedBy + e.row.Name[dot:]
	}
	for _, f := range fields {
		s.Fields = append(s.Fields, data.Field{Name: f.name, Schema: f.Schema})
	}
	return s
}

func isBlank(tree any) bool {
	switch tree := tree.(type) {
	case string:
		return strings.TrimSpace(tree) == ""
	case []byte:
		return len(tree) == 0
	}
	return tree == nil
}

// smallNumber reads an integer from 0 to the largest int32.
func smallNumber(tree any) (int, bool) {
	n := int64(-1)
	switch tree := tree.(type) {
	case int8:
		n = int64(tree)
	case int16:
		n = int64(tree)
	case int32:
		n = int64(tree)
	case int64:
		n = tree
	}
	if n < 0 || n > math.MaxInt32 {
		return 0, false
	}
	return int(n), true
}

// eventTime returns the time in a column or, if that is null, the time of r's envelope. A number without a logical name has no
// known unit.
func eventTime(r *connect.Record, column data.Value) (time.Time, error) {
	var name string
	if column.Schema != nil {
		name = column.Schema.Name
	}
	switch tree := column.Tree.(type) {
	case nil:
		seen, _ := r.Value.Field("ts_ms")
		if ms, ok := seen.Tree.(int64); ok {
			return time.UnixMilli(ms), nil
		}
		return r.Time, nil
	case int64:
		if name == "io.debezium.time.NanoTimestamp" {
			return time.Unix(0, tree), nil
		}
	case string:
		for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05"} {
			if at, err := time.Parse(layout, tree); err == nil {
				return at, nil
			}
		}
	}
	if at, ok := column.Time(); ok && name != data.NameTime && name != data.NameMicroTime {
		return at, nil
	}
	return time.Time{}, fmt.Errorf("the column of %s has %s that is no timestamp: name another, or put TimestampConverter before",
		eventTimeKey, kindOf(column.Tree))
}

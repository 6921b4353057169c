package transform

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	deletesKey = "delete.tombstone.handling.mode"

	// Settings of older versions of Debezium.
	oldDeletesKey    = "delete.handling.mode"
	oldTombstonesKey = "drop.tombstones"
	oldUnwrap        = "UnwrapFromEnvelope"
	operationHeader  = "__debezium-operation"
)

var errTruncation = errors.New("the table was truncated, which no single row can express, so a copy would keep its rows: " +
	"to leave truncations out, set skipped.operations=t at the source, or drop.truncations=true on this transform")

var unwrap = connect.Transform{
	Name:    "Unwrap",
	Aliases: []string{"ExtractNewRecordState", debeziumPackage + "ExtractNewRecordState", oldUnwrap, debeziumPackage + oldUnwrap},
	Doc:     "Replaces the envelope of a change event by its row.", New: newUnwrap,
	Keys: []connect.Key{
		{
			Name:    deletesKey, // no Default, which would hide the older settings
			Choices: []string{"tombstone", "delete-to-tombstone", "drop", "rewrite", "rewrite-with-tombstone"},
			Doc:     "a deletion becomes a null value (the default), is dropped, or is the row before with the field __deleted",
		},
		{Name: "add.fields", Type: connect.List, Doc: "parts of the envelope to add to the row: op, table, source.ts_ms, lsn:NAME"},
		{Name: "add.fields.prefix", Default: "__", Doc: "the prefix of their names"},
		{Name: "add.headers", Type: connect.List, Doc: "parts of the envelope to add as headers"},
		{Name: "add.headers.prefix", Default: "__", Doc: "the prefix of their names"},
		{Name: "route.by.field", Doc: "a field of the row that names the topic"},
		{Name: "drop.truncations", Type: connect.Bool, Default: "false", Doc: "drop a truncation instead of failing"},
		defaultsKey,
		{Name: oldDeletesKey, Choices: []string{"none", "drop", "rewrite"}, Doc: "older: a deletion is a null value, dropped, or rewritten"},
		{Name: oldTombstonesKey, Type: connect.Bool, Doc: "older: tombstones are dropped"},
		{Name: "add.source.fields", Type: connect.List, Doc: "older: fields of the envelope's source to add to the row, as __NAME"},
		{Name: "operation.header", Type: connect.Bool, Default: "false", Doc: "older: op becomes the header " + operationHeader},
	},
}

// part is a part of an envelope that is added to the row or its headers.
type part struct {
	path []string
	to   *Field
}

type unwrapping struct {
	deletions       string // none, drop or rewrite
	tombstones      bool   // keep tombstones
	dropTruncations bool
	operation       bool // add the operation as a header
	fields, headers []part
	route           *Field
	deleted         *Field
	defaults        defaults
	top, optional   func(*data.Schema) (*data.Schema, error)
}

func newUnwrap(c connect.Config) (connect.Step, []connect.Problem) {
	if key := "drop.fields.header.name"; c[key] != "" {
		return nil, connect.Problemf(key, "is not supported: drop fields with ReplaceField")
	}
	u := &unwrapping{
		fields: partsOf(c, "add.fields"), headers: partsOf(c, "add.headers"), deleted: plainField("__deleted"),
		defaults: defaultsOf(c), top: derived(required), optional: derived(optional),
		dropTruncations: c.Bool("drop.truncations"), operation: c.Bool("operation.header"),
	}
	u.deletions, u.tombstones = deleteHandling(c)
	for _, name := range c.List("add.source.fields") {
		u.fields = append(u.fields, part{[]string{"source", name}, plainField("__" + name)})
	}
	if name := c["route.by.field"]; name != "" {
		u.route = NewField(name)
	}
	return u.step, nil
}

// deleteHandling reads the newer setting, or else the two older ones.
func deleteHandling(c connect.Config) (deletions string, tombstones bool) {
	switch c[deletesKey] {
	case "tombstone":
		return "none", true
	case "delete-to-tombstone":
		return "none", false
	case "drop", "rewrite":
		return c[deletesKey], false
	case "rewrite-with-tombstone":
		return "rewrite", true
	}
	switch {
	case c[oldDeletesKey] != "":
		return c[oldDeletesKey], c[oldTombstonesKey] == "false"
	case c.Bool(oldTombstonesKey):
		return "drop", false
	}
	// Older versions dropped the deletion with drop.tombstones=false too, and so lost it where the source writes no tombstones.
	return "none", true
}

// dropsDeletionsUnasked reports whether deletions are dropped although the settings name only tombstones.
func dropsDeletionsUnasked(c connect.Config) bool {
	return c[deletesKey] == "" && c[oldDeletesKey] == "" && c.Bool(oldTombstonesKey)
}

func plainField(name string) *Field {
	f := NewField(name)
	f.path, f.literal = []string{name}, nil
	return f
}

func partsOf(c connect.Config, key string) (parts []part) {
	for _, spec := range c.List(key) {
		from, name, _ := strings.Cut(spec, ":")
		path := strings.Split(from, ".")
		switch {
		case len(path) > 1 || slices.Contains([]string{"op", "ts_ms", "ts_us", "ts_ns"}, from):
		case slices.Contains([]string{"id", "total_order", "data_collection_order"}, from):
			path = []string{"transaction", from}
		default:
			path = []string{"source", from}
		}
		parts = append(parts, part{path, plainField(c[key+".prefix"] + cmp.Or(name, strings.ReplaceAll(from, ".", "_")))})
	}
	return parts
}

func (u *unwrapping) step(r *connect.Record) (keep bool, err error) {
	if r.Value.Tree == nil {
		u.markOperation(r, change.OpDelete)
		return u.tombstones, nil
	}
	c, ok := change.Of(r.Value)
	if !ok {
		return true, nil
	}
	row, deleted := change.Row(r.Value)
	if c.Op == change.OpTruncate && !u.dropTruncations {
		return false, errTruncation
	}
	if c.Op == change.OpTruncate || deleted && u.deletions == "drop" {
		return false, nil
	}
	if u.route != nil {
		if topic, _ := u.route.Get(row); topic.Tree == nil {
			return false, fmt.Errorf("the row has no value in the field %q to name its topic", u.route.name)
		} else if err := Route(r, string(data.AppendText(nil, topic))); err != nil {
			return false, err
		}
	}
	r.Headers = slices.Clip(r.Headers)
	for _, p := range u.headers {
		v, _ := u.defaults.at(r.Value, p.path)
		r.Headers = append(r.Headers, headerOf(p.to.name, v))
	}
	u.markOperation(r, c.Op)
	rewrite := u.deletions == "rewrite"
	switch {
	case deleted && !rewrite:
		r.Value = data.Value{}
	case row.Tree == nil:
		err = errors.New("the deletion has no row before it to rewrite: have the database send it, or use the mode tombstone")
	default:
		r.Value, err = u.extend(row, r.Value, rewrite, deleted)
	}
	return err == nil, err
}

func (u *unwrapping) markOperation(r *connect.Record, op string) {
	if u.operation {
		r.Headers = append(slices.Clip(r.Headers), headerOf(operationHeader, data.Text(op)))
	}
}

// extend adds the configured fields to a row.
func (u *unwrapping) extend(row, envelope data.Value, rewrite, deleted bool) (data.Value, error) {
	row, err := (u.defaults && defaults(rewrite)).own(row) // as Debezium does
	if err == nil {
		row.Schema, err = u.top(row.Schema)
	}
	if err == nil && rewrite {
		row, err = u.deleted.put(row, u.deleted.path, data.Text(strconv.FormatBool(deleted)))
	}
	for i := 0; i < len(u.fields) && err == nil; i++ {
		p := u.fields[i]
		v, ok := u.defaults.at(envelope, p.path)
		if !ok && row.Schema != nil {
			return row, fmt.Errorf("the envelope has no field %q: check add.fields", strings.Join(p.path, "."))
		}
		if v.Schema, err = u.optional(v.Schema); err == nil {
			row, err = p.to.put(row, p.to.path, v)
		}
	}
	return row, err
}

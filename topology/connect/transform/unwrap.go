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

const deletesKey = "delete.tombstone.handling.mode"

var unwrap = connect.Transform{
	Name: "Unwrap", Aliases: []string{"ExtractNewRecordState", "io.debezium.transforms.ExtractNewRecordState"},
	Doc: "Replaces the envelope of a change by its row.", New: newUnwrap,
	Keys: []connect.Key{
		{
			Name: deletesKey, Default: "tombstone",
			Choices: []string{"tombstone", "delete-to-tombstone", "drop", "rewrite", "rewrite-with-tombstone"},
			Doc:     "a deletion becomes a null value, is dropped, or is the row before with the field __deleted",
		},
		{Name: "add.fields", Type: connect.List, Doc: "parts of the envelope to add to the row: op, table, source.ts_ms, lsn:NAME"},
		{Name: "add.fields.prefix", Default: "__", Doc: "what their names begin with"},
		{Name: "add.headers", Type: connect.List, Doc: "parts of the envelope to add as headers"},
		{Name: "add.headers.prefix", Default: "__", Doc: "what their names begin with"},
		{Name: "route.by.field", Doc: "a field of the row that names the topic"},
		defaultsKey,
	},
}

// part is something of an envelope that goes along with the row.
type part struct {
	path []string
	to   *Field
}

type unwrapping struct {
	mode            string
	fields, headers []part
	route           *Field
	deleted         *Field
	defaults        defaults
	top, optional   func(*data.Schema) (*data.Schema, error)
}

func newUnwrap(c connect.Config) (connect.Step, []connect.Problem) {
	for _, key := range []string{"delete.handling.mode", "drop.tombstones"} {
		if c[key] != "" {
			return nil, connect.Problemf(key, "is a setting of Debezium before 3.2: say it with %s", deletesKey)
		}
	}
	if key := "drop.fields.header.name"; c[key] != "" {
		return nil, connect.Problemf(key, "is not built: drop fields with ReplaceField")
	}
	u := &unwrapping{
		mode: c[deletesKey], fields: partsOf(c, "add.fields"), headers: partsOf(c, "add.headers"), deleted: plainField("__deleted"),
		defaults: defaultsOf(c), top: derived(required), optional: derived(optional),
	}
	if name := c["route.by.field"]; name != "" {
		u.route = NewField(name)
	}
	return u.step, nil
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
		return u.mode == "tombstone" || u.mode == "rewrite-with-tombstone", nil
	}
	c, ok := change.Of(r.Value)
	if !ok {
		return true, nil
	}
	row, deleted := change.Row(r.Value)
	if c.Op == change.OpTruncate || deleted && u.mode == "drop" {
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
	rewrite := strings.HasPrefix(u.mode, "rewrite")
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

// extend adds to a row what the settings ask for.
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
			return row, fmt.Errorf("the envelope has no field %q: see to add.fields", strings.Join(p.path, "."))
		}
		if v.Schema, err = u.optional(v.Schema); err == nil {
			row, err = p.to.put(row, p.to.path, v)
		}
	}
	return row, err
}

package transform

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var unwrapDocument = connect.Transform{
	Name: "ExtractNewDocumentState", Aliases: []string{"io.debezium.connector.mongodb.transforms.ExtractNewDocumentState"},
	Doc: "Replaces the envelope of a MongoDB change event by its document, with plain values.", New: newUnwrapDocument,
	Keys: append(slices.Clone(unwrap.Keys),
		connect.Key{Name: "array.encoding", Default: "array", Choices: []string{"array", "document"}, Doc: "document: fields _0, _1 and so on"},
		connect.Key{Name: "flatten.struct", Type: connect.Bool, Default: "false", Doc: "move the fields of nested documents to the top level"},
		connect.Key{Name: "flatten.struct.delimiter", Default: "_", Doc: "the delimiter between the parts of their names"},
	),
}

// documents makes MongoDB's change events look like those of a table. Debezium writes documents as text, and mongodb-source as
// objects.
type documents struct {
	indexed   bool   // arrays become objects
	delimiter string // "": not flattened
	unwrap    connect.Step
}

func newUnwrapDocument(c connect.Config) (connect.Step, []connect.Problem) {
	step, problems := newUnwrap(c)
	d := &documents{indexed: c["array.encoding"] == "document", unwrap: step}
	if c.Bool("flatten.struct") {
		d.delimiter = c["flatten.struct.delimiter"]
	}
	return d.step, problems
}

func (d *documents) step(r *connect.Record) (keep bool, err error) {
	if r.Value.Tree != nil {
		op, _ := r.Value.Field("op")
		source, _ := r.Value.Field("source")
		if _, hasSource := source.Tree.(data.Object); !hasSource || op.Tree == nil {
			return true, nil
		}
		if r.Value, err = d.envelope(r.Value.Tree.(data.Object)); err != nil {
			return false, err
		}
	}
	if r.Key, err = d.key(r.Key); err != nil {
		return false, err
	}
	return d.unwrap(r)
}

func (d *documents) envelope(o data.Object) (v data.Value, err error) {
	o = slices.Clone(o)
	for i, m := range o {
		if m.Value != nil && (m.Name == "before" || m.Name == "after") {
			if o[i].Value, err = d.document(m.Value); err != nil {
				return v, fmt.Errorf("the document in %q: %w", m.Name, err)
			}
		}
	}
	v.Tree = o
	if _, ok := change.Of(v); !ok {
		return v, errors.New("the change has no document: have the source send whole documents, with capture.mode=change_streams_update_full")
	}
	return v, nil
}

func (d *documents) document(tree any) (_ any, err error) {
	if text, isText := tree.(string); isText {
		if tree, err = data.ParseJSON([]byte(text)); err != nil {
			return nil, err
		}
	}
	o, isObject := d.plain(tree).(data.Object)
	if !isObject {
		return nil, fmt.Errorf("it is %s, and no object", kindOf(tree))
	}
	return d.flat(o)
}

func (d *documents) flat(o data.Object) (data.Object, error) {
	if d.delimiter == "" {
		return o, nil
	}
	f := flattening{delimiter: d.delimiter, room: maxFlatNames}
	if err := f.object(o, ""); err != nil {
		return nil, err
	}
	flat := data.Unique(f.members)
	if len(flat) < len(f.members) {
		return nil, errors.New("two of its flat fields would have one name: set another flatten.struct.delimiter")
	}
	return flat, nil
}

// key returns {"id": …} for Debezium's key, whose id is JSON text, and for the key of mongodb-source. Other keys are unchanged.
func (d *documents) key(key data.Value) (_ data.Value, err error) {
	o, _ := key.Tree.(data.Object)
	if len(o) != 1 || o[0].Name != "id" && o[0].Name != "_id" {
		return key, nil
	}
	id := o[0].Value
	if text, isText := id.(string); isText && o[0].Name == "id" {
		if id, err = data.ParseJSON([]byte(text)); err != nil {
			return key, fmt.Errorf("the id in the key: %w", err)
		}
	}
	o, err = d.flat(data.Object{{Name: "id", Value: d.plain(id)}})
	return data.Value{Tree: o}, err
}

// plain copies a tree, and replaces its Extended JSON objects by the values that they represent.
func (d *documents) plain(tree any) any {
	switch tree := tree.(type) {
	case []any:
		if d.indexed {
			o := make(data.Object, len(tree))
			for i, element := range tree {
				o[i] = data.Member{Name: "_" + strconv.Itoa(i), Value: d.plain(element)}
			}
			return o
		}
		all := make([]any, len(tree))
		for i, element := range tree {
			all[i] = d.plain(element)
		}
		return all
	case data.Object:
		o := make(data.Object, len(tree))
		for i, m := range tree {
			o[i] = data.Member{Name: m.Name, Value: d.plain(m.Value)}
		}
		if len(o) == 1 || len(o) == 2 && o[0].Name == "$binary" && o[1].Name == "$type" {
			if v, ok := extended(o[0]); ok {
				return v
			}
		}
		return o
	}
	return tree
}

// extended reads the member of an object of Extended JSON. Decimals are text, as in Debezium, and so are NaN and the infinities.
func extended(m data.Member) (tree any, ok bool) {
	if inner, isObject := m.Value.(data.Object); isObject && m.Name == "$binary" {
		m.Value, _ = inner.Get("base64")
	}
	text, isText := m.Value.(string)
	switch m.Name {
	case "$oid", "$numberDecimal":
		return text, isText
	case "$numberInt", "$numberLong":
		n, err := strconv.ParseInt(text, 10, 64)
		return n, err == nil
	case "$numberDouble":
		if f, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(f) && !math.IsInf(f, 0) {
			return f, true
		}
		return text, isText
	case "$date":
		if ms, isNumber := m.Value.(int64); isNumber {
			return time.UnixMilli(ms).UTC(), true
		}
		at, err := time.Parse(time.RFC3339Nano, text)
		return at.UTC(), err == nil
	case "$binary":
		b, err := base64.StdEncoding.DecodeString(text)
		return b, isText && err == nil
	}
	return nil, false
}

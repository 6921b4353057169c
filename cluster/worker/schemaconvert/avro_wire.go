package schemaconvert

import (
	"errors"
	"math"
	"strconv"

	"github.com/millstream-io/millstream/state/schema/avro"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// avroWire is the schema that the Avro library gets. It has the same binary encoding as the registered schema, but is rewritten so
// that the library's generic Go values lose nothing:
//   - Logical types are dropped, and an int or an enum is a long. Package typed converts them and checks their ranges.
//   - A map is an array of records with a key and a value, because a Go map would lose the order of its entries. An encoded key
//     would then differ from one record to the next.
//   - In a union of several types, each branch is a record with one field, whose name identifies the branch.
//   - A boolean is one fixed byte. The library would decode every byte but 1 as false; here every byte but 0 is true, as in SQL.
//   - Field i of a record is called fieldKey(i), or after its slot if the record is decoded into avroSlots.
type avroWire struct {
	*avro.Schema
	records map[string]*avroNode // by their names in this schema
	names   map[*avroNode]string
	count   int        // of named types
	slots   *avroSlots // may be nil
}

func newAvroWire(top *avroNode, slots *avroSlots) (w *avroWire, _ error) {
	top.describe()
	w = &avroWire{records: map[string]*avroNode{}, names: map[*avroNode]string{}, slots: slots}
	tree := w.typeOf(top)
	if slots != nil {
		for i, field := range typed.Get[[]any](tree.(data.Object), "fields") {
			field.(data.Object)[0].Value = slots.names[i]
		}
	}
	parsed, err := avro.Language{}.Parse(textOf(tree), nil)
	w.Schema, _ = parsed.(*avro.Schema)
	return w, err
}

// fieldKeys spares most records the formatting of their keys.
var fieldKeys = func() (keys [256]string) {
	for i := range keys {
		keys[i] = "f" + strconv.Itoa(i)
	}
	return keys
}()

func fieldKey(i int) string {
	if i < len(fieldKeys) {
		return fieldKeys[i]
	}
	return "f" + strconv.Itoa(i)
}

func (w *avroWire) newName() string {
	w.count++
	return "T" + strconv.Itoa(w.count)
}

func (w *avroWire) typeOf(n *avroNode) any {
	switch n.base {
	case "int", "enum":
		return "long"
	case "boolean":
		return object("type", "fixed", "name", w.newName(), "size", int64(1))
	case "fixed":
		return object("type", "fixed", "name", w.newName(), "size", int64(n.size))
	case "array", "map":
		if key, value := n.entry(); key != nil {
			return object("type", "array", "items", w.record(w.newName(), 0, key, value))
		}
		return object("type", "array", "items", w.typeOf(n.parts[0]))
	case "union":
		branches := make([]any, len(n.parts))
		for i, branch := range n.parts {
			if n.places == nil || branch.base == "null" {
				branches[i] = w.typeOf(branch)
			} else {
				branches[i] = w.record(w.newName(), i, branch)
			}
		}
		return branches
	case "record":
		if name, defined := w.names[n]; defined {
			return name
		}
		name := w.newName()
		w.names[n], w.records[name] = name, n
		return w.record(name, 0, n.parts...)
	}
	return n.base
}

var avroMapKey = &avroNode{base: "string"}

// entry returns the key and value types of a map, or of an array that represents a map. They are nil for other arrays.
func (n *avroNode) entry() (key, value *avroNode) {
	switch {
	case n.base == "map":
		return avroMapKey, n.parts[0]
	case n.schema.Type == data.TypeMap:
		return n.parts[0].parts[0], n.parts[0].parts[1]
	}
	return nil, nil
}

// record numbers its fields from first.
func (w *avroWire) record(name string, first int, types ...*avroNode) data.Object {
	fields := make([]any, len(types))
	for i, t := range types {
		fields[i] = object("name", fieldKey(first+i), "type", w.typeOf(t))
	}
	return object("type", "record", "name", name, "fields", fields)
}

var errShort = errors.New("it ends too early")

// decode returns the library's generic value of an untrusted payload, and the bytes that follow the value. If there are slots,
// they are the value.
func (w *avroWire) decode(payload []byte, budget typed.Budget) (_ any, rest []byte, err error) {
	payload, err = w.Prepare(payload, avro.Limits{Depth: data.MaxDepth, Values: int(budget), Weight: math.MaxInt})
	if err != nil {
		return nil, nil, w.translate(err)
	}
	if w.slots != nil {
		rest, err = w.Compiled.Decode(payload, w.slots.all.Addr().Interface())
		return w.slots, rest, w.translate(err)
	}
	var v any
	rest, err = w.Compiled.Decode(payload, &v)
	return v, rest, w.translate(err)
}

// translate replaces the names of the wire schema in an error by those that the user knows.
func (w *avroWire) translate(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*avro.FieldError](err); ok {
		if n := w.records[e.Record]; n != nil {
			return typed.In(n.schema.Fields[e.Index].Name, w.translate(e.Err))
		}
		return w.translate(e.Err)
	}
	switch cause := errors.Unwrap(err); {
	case cause != nil: // the library has added the path in the wire schema
		return w.translate(cause)
	case errors.Is(err, avro.ErrTruncated):
		return errShort
	case errors.Is(err, avro.ErrIndex):
		return errDamaged
	case errors.Is(err, avro.ErrTooDeep):
		return errDeep
	case errors.Is(err, avro.ErrTooMany):
		return typed.ErrTooMany
	}
	return err
}

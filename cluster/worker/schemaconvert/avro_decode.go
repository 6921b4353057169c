package schemaconvert

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var errLeftOver = errors.New("bytes are left behind after its last field")

func newAvroDecoder(top *avroNode, finite bool, c cuts) func(payload []byte) (data.Value, error) {
	// A writer also parses schemas, and never decodes with them.
	compile := sync.OnceValues(func() (*avroWire, error) {
		if !finite {
			return newAvroWire(top, nil)
		}
		return newAvroWire(top, newAvroSlots(top))
	})
	return func(payload []byte) (data.Value, error) {
		if top.base == "bytes" { // Confluent's serializers write top-level bytes without their length
			tree, err := typed.FromBytes(top.schema, payload)
			return c.decodedValue(top.schema, finite, tree, err)
		}
		wire, err := compile()
		if err != nil {
			return data.Value{}, err
		}
		d := avroDecoder{budget: typed.BudgetOf(len(payload))}
		if wire.slots != nil {
			defer wire.slots.clear()
		}
		v, rest, err := wire.decode(payload, d.budget)
		if err != nil {
			return c.decodedValue(nil, false, nil, err)
		}
		n := top
		if n.places != nil { // a topic with several event types has a union of their records
			var i int
			i, v = n.branch(v)
			n = n.parts[i]
		}
		tree, err := d.tree(n, v, 0)
		if len(rest) > 0 {
			err = cmp.Or(err, errLeftOver)
		}
		return c.decodedValue(n.schema, finite, tree, err)
	}
}

// branch returns the index and the value of the branch that the library has decoded for a union.
func (n *avroNode) branch(v any) (int, any) {
	if n.places != nil && v != nil {
		for i := range n.parts {
			if inner, ok := v.(map[string]any)[fieldKey(i)]; ok {
				return i, inner
			}
		}
	}
	return slices.IndexFunc(n.parts, func(branch *avroNode) bool { return (branch.base == "null") == (v == nil) }), v
}

// avroDecoder converts the library's generic values to trees. Their Go types follow from the wire schema.
type avroDecoder struct{ budget typed.Budget }

func (d *avroDecoder) tree(n *avroNode, v any, depth int) (any, error) {
	switch n.base {
	case "null", "float", "double", "string":
		return v, nil
	case "boolean":
		return v.([]byte)[0] != 0, nil
	case "int", "long":
		count := v.(int64)
		if n.perSecond > 0 {
			return time.Unix(count/n.perSecond, count%n.perSecond*(1e9/n.perSecond)).UTC().Format(time.RFC3339Nano), nil
		}
		if n.schema.Type == data.TypeInt64 && n.schema.Name != data.NameTimestamp {
			return v, nil
		}
		return typed.FromWhole(n.schema, count)
	case "bytes", "fixed":
		b := v.([]byte)
		if n.schema.Type == data.TypeString { // a UUID
			return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]), nil
		}
		tree, err := typed.FromBytes(n.schema, b)
		if err != nil {
			return nil, err
		}
		return tree, d.budget.Leaf(tree)
	case "enum":
		if i := v.(int64); 0 <= i && i < int64(len(n.symbols)) {
			return n.symbols[i], d.budget.Leaf(n.symbols[i])
		}
		return nil, errDamaged
	}
	switch {
	case depth >= data.MaxDepth:
		return nil, errDeep
	case n.base == "union":
		return d.union(n, v, depth)
	case n.base == "record":
		o, err := d.object(n.schema)
		for i := range o {
			if o[i].Value, err = d.tree(n.parts[i], fieldOf(v, i), depth+1); err != nil {
				return nil, typed.In(o[i].Name, err)
			}
		}
		return o, err
	}
	return d.list(n, v.([]any), depth)
}

// fieldOf returns a field of a record that the library has decoded.
func fieldOf(record any, i int) any {
	if slots, ok := record.(*avroSlots); ok {
		return slots.field(i)
	}
	return record.(map[string]any)[fieldKey(i)]
}

// object returns a struct whose fields are all null.
func (d *avroDecoder) object(s *data.Schema) (data.Object, error) {
	if err := d.budget.Struct(s); err != nil {
		return nil, err
	}
	o := make(data.Object, len(s.Fields))
	for i, f := range s.Fields {
		o[i].Name = f.Name
	}
	return o, nil
}

func (d *avroDecoder) union(n *avroNode, v any, depth int) (any, error) {
	if v == nil {
		return nil, nil
	}
	i, v := n.branch(v)
	if n.places == nil {
		return d.tree(n.parts[i], v, depth)
	}
	o, err := d.object(n.schema)
	if err == nil {
		o[n.places[i]].Value, err = d.tree(n.parts[i], v, depth+1)
	}
	return o, err
}

// list converts the items of an array in place, and those of a map to a data.Map.
func (d *avroDecoder) list(n *avroNode, items []any, depth int) (any, error) {
	err := d.budget.Spend(len(items))
	key, value := n.entry()
	if key == nil {
		for i := 0; i < len(items) && err == nil; i++ {
			items[i], err = d.tree(n.parts[0], items[i], depth+1)
		}
		return items, err
	}
	entries := make(data.Map, len(items))
	for i := 0; i < len(items) && err == nil; i++ {
		fields := items[i].(map[string]any)
		if entries[i].Key, err = d.tree(key, fields[fieldKey(0)], depth+1); err == nil {
			entries[i].Value, err = d.tree(value, fields[fieldKey(1)], depth+1)
		}
	}
	return entries, err
}

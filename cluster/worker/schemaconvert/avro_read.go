package schemaconvert

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var (
	errShort    = errors.New("it ends too early")
	errDamaged  = errors.New("the bytes are not what the schema says")
	errLeftOver = errors.New("bytes are left behind its last field")
)

// avroReader takes values off a payload. After a fault it is empty and gives zeros.
type avroReader struct {
	rest   []byte
	budget typed.Budget
	err    error
}

func decodeAvro(n *avroNode, finite bool, payload []byte) (data.Value, error) {
	if n.base == "bytes" { // alone they are written without their length
		tree, err := typed.FromBytes(n.schema, payload)
		return handedOn(n.schema, finite, tree, err)
	}
	r := avroReader{rest: payload, budget: typed.BudgetOf(len(payload))}
	if n.places != nil { // a topic with several kinds of events has a union of their records
		n = n.parts[r.choice(len(n.parts))]
	}
	tree := r.value(n, 0)
	if len(r.rest) > 0 {
		r.fail(errLeftOver)
	}
	return handedOn(n.schema, finite, tree, r.err)
}

func (r *avroReader) fail(err error) {
	if err != nil {
		r.rest, r.err = nil, cmp.Or(r.err, err)
	}
}

func (r *avroReader) long() int64 {
	n, size := binary.Varint(r.rest)
	if size <= 0 {
		r.fail(errShort)
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *avroReader) take(size int64) []byte {
	if size < 0 || size > int64(len(r.rest)) {
		r.fail(errShort)
		return make([]byte, 16) // as much as any caller looks at
	}
	b := r.rest[:size]
	r.rest = r.rest[size:]
	return b
}

// choice is 0 after a fault.
func (r *avroReader) choice(among int) int {
	if i := r.long(); 0 <= i && i < int64(among) {
		return int(i)
	}
	r.fail(errDamaged)
	return 0
}

func (r *avroReader) checked(tree any, err error) any {
	r.fail(err)
	return tree
}

func (r *avroReader) value(n *avroNode, depth int) any {
	switch n.base {
	case "null":
		return nil
	case "boolean":
		return r.take(1)[0] != 0
	case "int", "long":
		count := r.long()
		if n.perSecond > 0 {
			return time.Unix(count/n.perSecond, count%n.perSecond*(1e9/n.perSecond)).UTC().Format(time.RFC3339Nano)
		}
		return r.checked(typed.FromWhole(n.schema, count))
	case "float":
		return math.Float32frombits(binary.LittleEndian.Uint32(r.take(4)))
	case "double":
		return math.Float64frombits(binary.LittleEndian.Uint64(r.take(8)))
	case "string":
		return string(r.take(r.long()))
	case "bytes":
		return r.bytes(n, r.take(r.long()))
	case "fixed":
		return r.bytes(n, r.take(int64(n.size)))
	case "enum":
		if i := r.choice(len(n.symbols)); r.err == nil {
			return r.checked(n.symbols[i], r.budget.Leaf(n.symbols[i]))
		}
	case "union", "record", "array", "map":
		return r.nested(n, depth)
	}
	r.fail(errDamaged)
	return nil
}

func (r *avroReader) bytes(n *avroNode, b []byte) any {
	if n.schema.Type == data.TypeString {
		return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	}
	tree := r.checked(typed.FromBytes(n.schema, b))
	return r.checked(tree, r.budget.Leaf(tree))
}

func (r *avroReader) nested(n *avroNode, depth int) any {
	if depth >= data.MaxDepth {
		r.fail(errDeep)
	}
	switch {
	case r.err != nil:
		return nil
	case n.base == "union":
		return r.union(n, depth)
	case n.base == "record":
		o := r.object(n.schema)
		for i := range o {
			if o[i].Value = r.value(n.parts[i], depth+1); r.err != nil {
				r.err = typed.In(o[i].Name, r.err)
				break
			}
		}
		return o
	case n.schema.Type == data.TypeArray:
		elements := []any{}
		for left := 0; r.nextItem(&left); {
			elements = append(elements, r.value(n.parts[0], depth+1))
		}
		return elements
	}
	key, value := avroKey, n.parts[0]
	if n.base == "array" {
		key, value = value.parts[0], value.parts[1]
	}
	entries := data.Map{}
	for left := 0; r.nextItem(&left); {
		entries = append(entries, data.Entry{Key: r.value(key, depth+1), Value: r.value(value, depth+1)})
	}
	return entries
}

var avroKey = &avroNode{base: "string"}

// object has the fields of a struct, all null; none after a fault.
func (r *avroReader) object(s *data.Schema) data.Object {
	if r.fail(r.budget.Struct(s)); r.err != nil {
		return nil
	}
	o := make(data.Object, len(s.Fields))
	for i, f := range s.Fields {
		o[i].Name = f.Name
	}
	return o
}

func (r *avroReader) union(n *avroNode, depth int) any {
	i := r.choice(len(n.parts))
	switch {
	case r.err != nil || n.parts[i].base == "null":
		return nil
	case n.places == nil:
		return r.value(n.parts[i], depth)
	}
	o := r.object(n.schema)
	if r.err == nil {
		o[n.places[i]].Value = r.value(n.parts[i], depth+1)
	}
	return o
}

// nextItem reports whether an array or a map goes on. left is what remains of its block.
func (r *avroReader) nextItem(left *int) bool {
	if *left == 0 {
		if *left = int(r.long()); *left < 0 { // the size of the block follows
			*left = -*left
			r.long()
		}
		r.fail(r.budget.Spend(*left))
	}
	*left--
	return *left >= 0 && r.err == nil
}

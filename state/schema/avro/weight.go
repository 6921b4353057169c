package avro

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
)

// A payload has no names, no nulls and no defaults, so a small one may be gigabytes as a value. The weight of a value is what it
// has beside the bytes of its payload.
const (
	maxWeight   = 64 << 20
	valueWeight = 16
)

var (
	errHeavy   = fmt.Errorf("with its names, nulls and defaults the value may come to more than %d bytes", maxWeight)
	errPayload = errors.New("it ends early, or has a length or a choice that cannot be")
)

// outline is a schema in Avro's canonical form, which has full names and one way to write each type.
type outline struct {
	root  any
	named map[string]any
}

func outlineOf(canonical []byte) (o outline, err error) {
	o.named = map[string]any{}
	err = json.Unmarshal(canonical, &o.root)
	o.collect(o.root)
	return o, err
}

func (o outline) collect(t any) {
	switch t := t.(type) {
	case []any:
		for _, part := range t {
			o.collect(part)
		}
	case map[string]any:
		if name, ok := t["name"].(string); ok {
			o.named[name] = t
		}
		fields, _ := t["fields"].([]any)
		for _, f := range fields {
			field, _ := f.(map[string]any)
			o.collect(field["type"])
		}
		o.collect(t["items"])
		o.collect(t["values"])
	}
}

// weighing walks a payload and makes nothing of it.
type weighing struct {
	outline
	rest   []byte
	weight int
	err    error
}

// weigh says why a payload is not to be decoded.
func (o outline) weigh(payload []byte) error {
	w := weighing{outline: o, rest: payload}
	w.value(o.root, 0)
	return w.err
}

func (w *weighing) add(n int) {
	if w.weight += n; w.weight > maxWeight {
		w.err = errHeavy
	}
}

func (w *weighing) skip(n int64) {
	if n < 0 || n > int64(len(w.rest)) {
		w.err = errPayload
		return
	}
	w.rest = w.rest[n:]
}

func (w *weighing) long() int64 {
	v, n := binary.Varint(w.rest)
	if n <= 0 {
		n = -1
	}
	w.skip(int64(n))
	return v
}

// choice reads which branch or symbol it is, and adds the name of that.
func (w *weighing) choice(among []any) any {
	i := w.long()
	if i < 0 || i >= int64(len(among)) {
		w.err = errPayload
		return nil
	}
	w.name(among[i])
	return among[i]
}

func (w *weighing) name(of any) {
	if object, ok := of.(map[string]any); ok {
		of = object["name"]
	}
	name, _ := of.(string)
	w.add(len(name))
}

func (w *weighing) value(t any, depth int) {
	if depth > 2*maxDepth {
		w.err = errExpands
	}
	if w.err != nil {
		return
	}
	switch t := t.(type) {
	case []any:
		w.value(w.choice(t), depth+1)
	case map[string]any:
		w.add(valueWeight)
		w.complex(t, depth+1)
	case string:
		if w.primitive(t) {
			w.add(valueWeight)
		} else {
			w.value(w.named[t], depth)
		}
	default:
		w.err = errPayload
	}
}

func (w *weighing) primitive(t string) bool {
	switch t {
	case "null":
	case "boolean":
		w.skip(1)
	case "float":
		w.skip(4)
	case "double":
		w.skip(8)
	case "int", "long":
		w.long()
	case "bytes", "string":
		w.skip(w.long())
	default:
		return false
	}
	return true
}

func (w *weighing) complex(t map[string]any, depth int) {
	switch t["type"] {
	case "enum":
		symbols, _ := t["symbols"].([]any)
		w.choice(symbols)
	case "fixed":
		size, _ := t["size"].(float64)
		w.skip(int64(size))
	case "array":
		w.blocks(depth, t["items"])
	case "map":
		w.blocks(depth, "string", t["values"])
	default:
		fields, _ := t["fields"].([]any)
		for _, f := range fields {
			field, _ := f.(map[string]any)
			w.name(field)
			w.value(field["type"], depth)
		}
	}
}

// blocks reads items that have a value of each of some types.
func (w *weighing) blocks(depth int, types ...any) {
	for w.err == nil {
		n := w.long()
		if n == 0 {
			return
		}
		if n < 0 {
			n = -n
			w.long() // the bytes of the block
		}
		for ; n > 0 && w.err == nil; n-- {
			for _, t := range types {
				w.value(t, depth)
			}
		}
	}
}

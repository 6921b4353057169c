package avro

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// A payload contains no field names, nulls or defaults, so a small payload can decode to gigabytes. The weight of a value estimates
// the bytes that it takes in addition to those of its payload.
const (
	maxWeight   = 64 << 20
	valueWeight = 16
)

// Errors of Schema.Prepare.
var (
	ErrTruncated = errors.New("the payload ends early, or has an invalid length")
	ErrIndex     = errors.New("the payload has a union or enum index that is out of range")
	ErrTooDeep   = errors.New("the payload is nested too deeply")
	ErrTooMany   = errors.New("the payload has too many values")

	errHeavy = fmt.Errorf("with its names, nulls and defaults the value may come to more than %d bytes", maxWeight)
)

// FieldError is an error in a field of a record. Err is another *FieldError if the field holds a record.
type FieldError struct {
	Record string // the full name
	Index  int
	Err    error
}

// Error omits the field, since the path can be thousands of fields long.
func (e *FieldError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *FieldError) Unwrap() error { return e.Err }

// Limits bounds the value that a payload decodes to.
type Limits struct {
	Depth  int // records within records
	Values int // record fields, array items and map entries
	Weight int // estimated bytes in addition to those of the payload
}

// Prepare checks an untrusted payload against the limits without decoding it, and returns the bytes to pass to Compiled.Decode.
// They are the payload itself, unless an array or a map has several blocks. Such blocks are merged in a copy, because the library
// copies the whole array for each block, which takes quadratic time.
func (s *Schema) Prepare(payload []byte, limits Limits) ([]byte, error) {
	root, err := s.outline()
	if err != nil {
		return nil, err
	}
	w := walker{left: limits, payload: payload}
	if w.value(root, 0); w.err != nil || w.edits == nil {
		return payload, w.err
	}
	slices.SortFunc(w.edits, func(a, b blockHeader) int { return cmp.Compare(a.from, b.from) })
	merged, at := make([]byte, 0, len(payload)), 0
	for _, h := range w.edits {
		merged, at = append(merged, payload[at:h.from]...), h.to
		if h.count > 0 {
			merged = binary.AppendVarint(merged, h.count)
		}
	}
	return append(merged, payload[at:]...), nil
}

// outline is what the walker needs to know of a type. Outlines can be cyclic.
type outline struct {
	kind, name string
	size       int64      // of a fixed
	parts      []*outline // the fields of a record, the branches of a union, or the parts of an array item or map entry
	names      []string   // of fields or enum symbols
}

// outlineOf reads Avro's canonical form, which has full names and one spelling for each type.
func outlineOf(canonical []byte) (*outline, error) {
	var tree any
	err := json.Unmarshal(canonical, &tree)
	return namedOutlines{}.read(tree), err
}

type namedOutlines map[string]*outline

func (named namedOutlines) read(tree any) *outline {
	switch tree := tree.(type) {
	case string:
		if named[tree] == nil { // a primitive, or a name that is defined later
			named[tree] = &outline{kind: tree, name: tree}
		}
		return named[tree]
	case []any:
		o := &outline{kind: "union"}
		for _, branch := range tree {
			o.parts = append(o.parts, named.read(branch))
		}
		return o
	}
	t, _ := tree.(map[string]any)
	o := &outline{}
	if name, ok := t["name"].(string); ok {
		o = named.read(name)
	}
	kind, _ := t["type"].(string)
	size, _ := t["size"].(float64)
	symbols, _ := t["symbols"].([]any)
	fields, _ := t["fields"].([]any)
	defined := outline{kind: kind, name: o.name, size: int64(size)}
	for _, symbol := range symbols {
		defined.names = append(defined.names, fmt.Sprint(symbol))
	}
	for _, f := range fields {
		f, _ := f.(map[string]any)
		defined.names, defined.parts = append(defined.names, fmt.Sprint(f["name"])), append(defined.parts, named.read(f["type"]))
	}
	switch kind {
	case "array":
		defined.parts = []*outline{named.read(t["items"])}
	case "map":
		defined.parts = []*outline{named.read("string"), named.read(t["values"])}
	}
	*o = defined
	return o
}

// walker skips through a payload and counts what decoding would allocate. It keeps the first error.
type walker struct {
	left    Limits
	payload []byte
	at      int
	edits   []blockHeader
	err     error
}

// blockHeader replaces payload[from:to] by count, or removes it if count is 0.
type blockHeader struct {
	from, to int
	count    int64
}

func (w *walker) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

func (w *walker) weigh(n int) {
	w.left.Weight -= n
	if w.left.Weight < 0 {
		w.fail(errHeavy)
	}
}

func (w *walker) count(n int64) {
	if n < 0 || n > int64(w.left.Values) {
		w.fail(ErrTooMany)
		return
	}
	w.left.Values -= int(n)
}

func (w *walker) skip(n int64) {
	if n < 0 || n > int64(len(w.payload)-w.at) {
		w.fail(ErrTruncated)
		return
	}
	w.at += int(n)
}

func (w *walker) long() int64 {
	v, n := binary.Varint(w.payload[w.at:])
	if n <= 0 {
		w.fail(ErrTruncated)
		return 0
	}
	w.at += n
	return v
}

func (w *walker) index(among int) (_ int64, ok bool) {
	i := w.long()
	if i < 0 || i >= int64(among) {
		w.fail(ErrIndex)
	}
	return i, w.err == nil
}

func (w *walker) value(o *outline, depth int) {
	if depth > 2*maxDepth {
		w.fail(ErrTooDeep)
	}
	if w.err != nil {
		return
	}
	switch o.kind {
	case "union":
		if i, ok := w.index(len(o.parts)); ok {
			w.weigh(len(o.parts[i].name))
			w.value(o.parts[i], depth+1)
		}
		return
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
	case "fixed":
		w.skip(o.size)
	case "enum":
		if i, ok := w.index(len(o.names)); ok {
			w.weigh(len(o.names[i]))
		}
	case "array", "map":
		w.blocks(o, depth+1)
	default:
		w.record(o, depth+1)
	}
	w.weigh(valueWeight)
}

func (w *walker) record(o *outline, depth int) {
	if w.left.Depth == 0 {
		w.fail(ErrTooDeep)
	}
	w.count(int64(len(o.parts)))
	w.left.Depth--
	for i := 0; i < len(o.parts) && w.err == nil; i++ {
		w.weigh(len(o.names[i]))
		if w.value(o.parts[i], depth); w.err != nil {
			w.err = &FieldError{o.name, i, w.err}
		}
	}
	w.left.Depth++
}

func (w *walker) blocks(o *outline, depth int) {
	var first blockHeader
	blocks := 0
	for ; w.err == nil; blocks++ {
		from := w.at
		n := w.long()
		if n == 0 {
			break
		}
		if n < 0 { // the block's size in bytes follows
			n = -n
			w.long()
		}
		if blocks == 0 {
			first.from, first.to = from, w.at
		} else {
			w.edits = append(w.edits, blockHeader{from: from, to: w.at})
		}
		first.count += n
		for w.count(n); n > 0 && w.err == nil; n-- {
			for _, part := range o.parts {
				w.value(part, depth)
			}
		}
	}
	if blocks > 1 {
		w.edits = append(w.edits, first)
	}
}

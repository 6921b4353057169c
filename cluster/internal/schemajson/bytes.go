package schemajson

// JSON has no bytes, so the base64 of bytes looks like any other string. A list of JSON Pointers (RFC 6901) tells the two apart:
//
//	{"name":"abcd","parts":[{"raw":"abcd"}]} with ["/parts/0/raw"]: name is four letters, and raw is three bytes
//
// A second list does the same for NaN and the infinities, which are the strings "NaN", "Infinity" and "-Infinity".

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/readable"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// maxPointerBytes bounds the pointers of one value. Each repeats the names above it, so they can be far larger than the value.
const maxPointerBytes = 1 << 20

// Value is the JSON of a key or a value.
type Value struct {
	JSON        []byte
	HasSchema   bool     // without one, BytesAt is unknown
	BytesAt     []string // JSON Pointers to the strings that are base64
	NotFiniteAt []string // and to those that are floats
}

// Size returns the bytes of the JSON and of the pointers.
func (v Value) Size() int {
	size := len(v.JSON)
	for _, pointer := range slices.Concat(v.BytesAt, v.NotFiniteAt) {
		size += len(pointer)
	}
	return size
}

// Rebase returns the pointers that lead to from or below it, with to in its place.
func Rebase(pointers []string, from, to string) (moved []string) {
	for _, pointer := range pointers {
		if rest, ok := strings.CutPrefix(pointer, from); ok && (rest == "" || rest[0] == '/') {
			moved = append(moved, to+rest)
		}
	}
	return moved
}

var (
	escapeStep   = strings.NewReplacer("~", "~0", "/", "~1")
	unescapeStep = strings.NewReplacer("~0", "~", "~1", "/")
)

// pointerFinder collects pointers during a walk. steps is the path to the current part.
type pointerFinder struct {
	steps     []string
	bytes     []string
	notFinite []string
	size      int
}

func (f *pointerFinder) below(step string, visit func()) {
	f.steps = append(f.steps, step)
	visit()
	f.steps = f.steps[:len(f.steps)-1]
}

func (f *pointerFinder) addCurrent(to *[]string) {
	if f.size > maxPointerBytes {
		return
	}
	var pointer strings.Builder
	for _, step := range f.steps {
		pointer.WriteString("/" + escapeStep.Replace(string([]rune(step)))) // as in the JSON, U+FFFD stands for each byte that is no UTF-8
	}
	*to, f.size = append(*to, pointer.String()), f.size+pointer.Len()
}

func (f *pointerFinder) value(text []byte) (Value, error) {
	if f.size > maxPointerBytes {
		return Value{JSON: text}, errTooManyPointers
	}
	return Value{text, true, f.bytes, f.notFinite}, nil
}

var errTooManyPointers = fmt.Errorf("it has so many fields of bytes or NaN that their paths exceed %d bytes", maxPointerBytes)

// OnlyJSON takes the results of Decode or Document for a caller that needs no pointers, and so is not bound by their limit.
func OnlyJSON(v Value, err error) ([]byte, error) {
	if errors.Is(err, errTooManyPointers) {
		err = nil
	}
	return v.JSON, err
}

// walk follows the JSON that readable.JSONOf writes.
func (f *pointerFinder) walk(v data.Value) {
	v = readable.Unwrapped(v)
	switch tree := v.Tree.(type) {
	case []byte:
		f.addCurrent(&f.bytes)
	case float32:
		f.walk(data.Value{Tree: float64(tree)})
	case float64:
		if math.IsNaN(tree) || math.IsInf(tree, 0) {
			f.addCurrent(&f.notFinite)
		}
	case data.Object:
		for i, m := range tree {
			f.below(m.Name, func() { f.walk(v.Member(i)) })
		}
	case data.Map:
		for _, e := range tree {
			f.below(string(data.AppendText(nil, data.Value{Tree: e.Key})), func() { f.walk(v.Element(e.Value)) })
		}
	case []any:
		for i, element := range tree {
			f.below(strconv.Itoa(i), func() { f.walk(v.Element(element)) })
		}
	}
}

// valueOf converts a value that was decoded with its schema.
func valueOf(v data.Value) (Value, error) {
	var f pointerFinder
	v.Tree = withInfinities(v)
	f.walk(v)
	return f.value(readable.JSONOf(v))
}

// withBytes replaces the base64 at the end of a pointer with its bytes. It ignores a pointer to anything else.
func withBytes(tree any, pointer string) any {
	step, rest := strings.TrimPrefix(pointer, "/"), ""
	if end := strings.IndexByte(step, '/'); end >= 0 {
		step, rest = step[:end], step[end:]
	}
	switch tree := tree.(type) {
	case string:
		if b, err := base64.StdEncoding.DecodeString(tree); err == nil && pointer == "" {
			return b
		}
	case map[string]any:
		if name := unescapeStep.Replace(step); tree[name] != nil && pointer != "" {
			tree[name] = withBytes(tree[name], rest)
		}
	case []any:
		if i, err := strconv.Atoi(step); err == nil && i >= 0 && i < len(tree) {
			tree[i] = withBytes(tree[i], rest)
		}
	}
	return tree
}

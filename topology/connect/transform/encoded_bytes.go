package transform

// In plain JSON, the bytes of a captured column are base64 or hex text. A pattern such as .+ masks that text too, but most find nothing
// in it, and the sink would decode what should have been masked. So the step runs once more on the bytes of the columns that it has left
// alone, and they are encoded again.

import (
	"encoding/base64"
	"encoding/hex"
	"slices"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// encodedBytes has the encodings by their names in change.HeaderTypes.
var encodedBytes = map[string]struct {
	decode func(string) ([]byte, error)
	encode func([]byte) string
}{
	"bytes": {base64.StdEncoding.DecodeString, base64.StdEncoding.EncodeToString},
	"hex":   {hex.DecodeString, hex.EncodeToString},
}

// maskEncoded follows a step of MaskPattern, which has left the traced columns as they were. of returns the side that it masks.
func (t *tracer) maskEncoded(step connect.Step, r *connect.Record, of func(*connect.Record) *data.Value) error {
	probe, decoded := *r, []trace(nil)
	for _, c := range t.traces {
		if side := of(r); side == &r.Key {
			c.path = []string{c.name}
		}
		if _, isEncoded := encodedBytes[c.kind]; !isEncoded || c.path == nil {
			continue
		}
		tree, _ := treeAt(*of(&probe), c.path)
		if tree, found := decodeText(tree, c.kind); found {
			*of(&probe), decoded = withTree(*of(&probe), c.path, tree), append(decoded, c)
		}
	}
	if decoded == nil {
		return nil
	}
	if _, err := step(&probe); err != nil {
		return err
	}
	for _, c := range decoded {
		tree, _ := treeAt(*of(&probe), c.path)
		*of(r) = withTree(*of(r), c.path, mapElements(tree, func(element any) any {
			if b, isBytes := element.([]byte); isBytes {
				return encodedBytes[c.kind].encode(b)
			}
			return element
		}))
	}
	return nil
}

// decodeText replaces encoded strings by their bytes, and reports whether some of those are text.
func decodeText(tree any, kind string) (_ any, found bool) {
	tree = mapElements(tree, func(element any) any {
		if text, isText := element.(string); isText {
			if b, err := encodedBytes[kind].decode(text); err == nil {
				found = found || utf8.Valid(b)
				return b
			}
		}
		return element
	})
	return tree, found
}

// maskedSide returns nil for a transform other than MaskPattern.
func maskedSide(kind string) func(*connect.Record) *data.Value {
	switch kind {
	case maskPattern.name + "$Value":
		return func(r *connect.Record) *data.Value { return &r.Value }
	case maskPattern.name + "$Key":
		return func(r *connect.Record) *data.Value { return &r.Key }
	}
	return nil
}

// mapElements converts a scalar, or the elements of an array of any dimension.
func mapElements(tree any, convert func(any) any) any {
	list, isList := tree.([]any)
	if !isList {
		return convert(tree)
	}
	out := make([]any, len(list))
	for i, element := range list {
		out[i] = mapElements(element, convert)
	}
	return out
}

func withTree(v data.Value, path []string, tree any) data.Value {
	v.Tree = withMember(slices.Clone(v.Tree.(data.Object)), path, tree)
	return v
}

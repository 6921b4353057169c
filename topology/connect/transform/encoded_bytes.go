package transform

// In plain JSON, the bytes of a captured column are base64 or hex text. Most patterns of MaskPattern find nothing in that, or only parts,
// and the sink would decode what should have been masked. So the step runs once more on the decoded columns. Where it finds something
// there, that result counts. Otherwise the result for the encoded text does: a pattern such as .+ also masks bytes that are no text.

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

// mask runs a step of MaskPattern. former is set to the value with which follow has to compare the result.
func (t *tracer) mask(l *link, r *connect.Record, former *data.Value) (keep bool, err error) {
	was := *r
	if keep, err = l.step(r); !keep {
		return false, err
	}
	err = t.maskEncoded(l.step, &was, r, l.masked)
	*former = was.Value
	return err == nil, err
}

// maskEncoded follows a step of MaskPattern, which has made r of was. of returns the side that it masks. A column in whose bytes the step
// finds something is replaced in both records, so that it keeps its type.
func (t *tracer) maskEncoded(step connect.Step, was, r *connect.Record, of func(*connect.Record) *data.Value) error {
	probe, decoded := *was, []trace(nil)
	for _, c := range t.traces {
		if isKey := of(r) == &r.Key; isKey {
			c.path = []string{c.name}
		}
		if _, isEncoded := encodedBytes[c.kind]; !isEncoded || c.path == nil {
			continue
		}
		tree, _ := treeAt(*of(&probe), c.path)
		if text := decodeText(tree, c.kind); !hasBytes(tree) && hasBytes(text) {
			*of(&probe), decoded = withTree(*of(&probe), c.path, text), append(decoded, c)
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
		tree = encodeBytes(tree, c.kind)
		if old, _ := treeAt(*of(was), c.path); !sameTree(old, tree) {
			*of(was), *of(r) = withTree(*of(was), c.path, tree), withTree(*of(r), c.path, tree)
		}
	}
	return nil
}

// decodeText replaces encoded strings by their bytes, if those are UTF-8.
func decodeText(tree any, kind string) any {
	return mapElements(tree, func(element any) any {
		if text, isText := element.(string); isText {
			if b, err := encodedBytes[kind].decode(text); err == nil && utf8.Valid(b) {
				return b
			}
		}
		return element
	})
}

func encodeBytes(tree any, kind string) any {
	return mapElements(tree, func(element any) any {
		if b, isBytes := element.([]byte); isBytes {
			return encodedBytes[kind].encode(b)
		}
		return element
	})
}

// hasBytes also looks at the elements of an array.
func hasBytes(tree any) bool {
	list, _ := tree.([]any)
	_, isBytes := tree.([]byte)
	return isBytes || slices.ContainsFunc(list, hasBytes)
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

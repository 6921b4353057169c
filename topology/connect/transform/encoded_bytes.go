package transform

// In plain JSON, the bytes of a captured column are base64 or hex text. Most patterns of MaskPattern find nothing in that, or only parts,
// and the sink would decode what should have been masked. So the step runs once more on the decoded columns. Where it finds something
// there, that result counts, unless the first run has masked the whole encoding: a pattern such as .+ does, and also hides bytes that are
// no text.

import (
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strings"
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
		masked, _ := treeAt(*of(r), c.path)
		if text := decodeText(tree, c.kind); !hasBytes(tree) && hasBytes(text) && !hides(masked, tree) {
			*of(&probe), decoded = withTree(*of(&probe), c.path, text), append(decoded, c)
		}
	}
	if decoded == nil {
		return nil
	}
	unmasked := *of(&probe)
	if _, err := step(&probe); err != nil {
		return err
	}
	for _, c := range decoded {
		tree, _ := treeAt(*of(&probe), c.path)
		if old, _ := treeAt(unmasked, c.path); !sameTree(old, tree) {
			tree = encodeBytes(tree, old, c.kind)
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

// encodeBytes undoes decodeText after a mask. An array has one type, so the mask of an element that stayed encoded is encoded too.
func encodeBytes(tree, unmasked any, kind string) any {
	switch tree := tree.(type) {
	case []byte:
		return encodedBytes[kind].encode(tree)
	case string:
		if tree != unmasked {
			return encodedBytes[kind].encode([]byte(tree))
		}
	case []any:
		out := make([]any, len(tree))
		for i := range tree {
			out[i] = encodeBytes(tree[i], unmasked.([]any)[i], kind) // MaskPattern keeps the shape
		}
		return out
	}
	return tree
}

// hides reports whether a mask has left no group of four characters of an encoded string, which would still decode.
func hides(masked, encoded any) bool {
	const longestMask = 1024 // bounds the search
	mask, _ := masked.(string)
	text, isText := encoded.(string)
	if !isText || text == "" || len(mask) > longestMask {
		return false
	}
	for i := 0; i < len(text); i += 4 {
		if group := text[i:min(i+4, len(text))]; strings.Contains(mask, group) {
			return false
		}
	}
	return true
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

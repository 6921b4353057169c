package transform

// In plain JSON, the bytes of a captured column are base64 or hex text. MaskPattern would find nothing in that, and the sink would decode
// what should have been masked. So the chain decodes those columns for that step, and encodes them again after it.

import (
	"encoding/base64"
	"encoding/hex"
	"slices"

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

// stepOnBytes runs a step that leaves fields where they are, and keeps bytes as bytes.
func (t *tracer) stepOnBytes(step connect.Step, r *connect.Record) (keep bool, err error) {
	var decoded []trace
	for _, c := range t.traces {
		encoding, isEncoded := encodedBytes[c.kind]
		tree, _ := treeAt(r.Value, c.path)
		if !isEncoded || c.path == nil {
			continue
		}
		found := false
		tree = mapElements(tree, func(element any) any {
			if text, isText := element.(string); isText {
				if b, err := encoding.decode(text); err == nil {
					found = true
					return b
				}
			}
			return element
		})
		if found {
			r.Value, decoded = withTree(r.Value, c.path, tree), append(decoded, c)
		}
	}
	if keep, err = step(r); !keep {
		return false, err
	}
	for _, c := range decoded {
		tree, _ := treeAt(r.Value, c.path)
		r.Value = withTree(r.Value, c.path, mapElements(tree, func(element any) any {
			if b, isBytes := element.([]byte); isBytes {
				return encodedBytes[c.kind].encode(b)
			}
			return element
		}))
	}
	return true, nil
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

package transform

// In plain JSON, the bytes of a captured column are base64 or hex text. MaskPattern would miss what is in them, and damage the encoding
// where that happens to match. So the step runs once more on the decoded columns, and its result there counts:
//
//	regex=\d+   "c3NuIDEyMw==" (ssn 123)   the base64 of "ssn " and the mask
//	regex=\d+   "bm8=" (no)                unchanged
//	regex=.+    any                        the mask, as text: such a pattern needs no decoding, and also hides bytes that are no text
//	regex=\d+   "/xCr" (no text)           unchanged, with a warning
//
// Users choose hex in order to work on that text, so a mask of a part of it stands too, unless the bytes have a match.

import (
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strings"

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
	err = t.maskEncoded(l, &was, r)
	*former = was.Value
	return err == nil, err
}

// maskEncoded follows a step of MaskPattern, which has made r of was. A column whose bytes it masks is replaced in both records, so that
// it keeps its type.
func (t *tracer) maskEncoded(l *link, was, r *connect.Record) error {
	probe, of, decoded := *was, l.masked, []trace(nil)
	for _, c := range t.traces {
		if isKey := of(r) == &r.Key; isKey {
			c.path = []string{c.name}
		}
		if _, isEncoded := encodedBytes[c.kind]; !isEncoded || c.path == nil {
			continue
		}
		tree, _ := treeAt(*of(&probe), c.path)
		if plain := decodeBytes(tree, c.kind); !hasBytes(tree) && hasBytes(plain) {
			*of(&probe), decoded = withTree(*of(&probe), c.path, plain), append(decoded, c)
		}
	}
	if decoded == nil {
		return nil
	}
	unmasked := *of(&probe)
	if _, err := l.step(&probe); err != nil {
		return err
	}
	for _, c := range decoded {
		tree, _ := treeAt(*of(&probe), c.path)
		if old, _ := treeAt(unmasked, c.path); !sameTree(old, tree) {
			tree = encodeBytes(tree, c.kind)
			*of(was), *of(r) = withTree(*of(was), c.path, tree), withTree(*of(r), c.path, tree)
		} else if c.kind != "hex" {
			original, _ := treeAt(*of(was), c.path)
			*of(r) = withTree(*of(r), c.path, original)
		}
	}
	return nil
}

// masksEverything reports whether MaskPattern replaces any encoding as a whole. It goes by the settings, because a narrow pattern can
// match the whole of a short value by chance.
func masksEverything(c connect.Config) bool {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
	re, err := compileRegex(c["regex"])
	withoutEscapes := strings.NewReplacer(`\\`, "", `\$`, "").Replace(c["replacement"])
	if keepsGroups := strings.Contains(withoutEscapes, "$"); err != nil || keepsGroups {
		return false
	}
	leavesPart := func(text string) bool { return re.ReplaceAllLiteralString(text, "") != "" }
	samples := []string{"00", "AA==", strings.Repeat(alphabet, 20)}
	for _, c := range alphabet { // \w.* leaves a slash at the start
		samples = append(samples, strings.Repeat(string(c), 4))
	}
	return !slices.ContainsFunc(samples, leavesPart)
}

func decodeBytes(tree any, kind string) any {
	return mapElements(tree, func(element any) any {
		if text, isText := element.(string); isText {
			if b, err := encodedBytes[kind].decode(text); err == nil {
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

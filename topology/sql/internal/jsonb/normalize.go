package jsonb

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

// MaxDepth bounds the nesting. Each level scans its parts again, so it also bounds the time for each byte.
const MaxDepth = 100

// NullInRecord stands for the JSON value null in a JSON record, where null means SQL's NULL. Normalize accepts no such string.
const NullInRecord = `"\u0000"`

// maxGrowthBytes bounds what exponents may add to a text.
const maxGrowthBytes = 1 << 20

// The errors of Normalize, besides those of numeric.Parse.
var (
	ErrSyntax = sqlstate.Define("22P02", "it is not JSON")
	ErrDepth  = sqlstate.Define("54001", "the JSON is nested more than 100 levels deep")
	ErrNul    = sqlstate.Define("22P05", `JSON cannot hold \u0000`)
)

// Normalize validates JSON text, and returns its normal form.
func Normalize(text string) (string, error) { return normalize(text, false) }

// Canonical also trims the fractions of numbers, so that equal values have equal text.
func Canonical(doc string) string {
	if trimmed, err := normalize(doc, true); err == nil {
		return trimmed
	}
	return doc
}

func normalize(text string, trim bool) (string, error) {
	n := normalizer{Scanner: jsonscan.New(text), trim: trim}
	doc := n.value(0)
	if err := n.End(); err != nil {
		if known, ok := errors.AsType[*sqlstate.Error](err); ok {
			return "", known
		}
		return "", ErrSyntax
	}
	return doc, nil
}

type normalizer struct {
	jsonscan.Scanner
	trim        bool
	growthBytes int
}

func (n *normalizer) value(depth int) string {
	switch first := n.Peek(); {
	case depth > MaxDepth:
		n.Abort(ErrDepth)
		return ""
	case first == '{':
		var members []Member
		for more := n.Open('}'); more; more = n.More('}') {
			members = append(members, Member{n.checked(n.Name()), n.value(depth + 1)})
		}
		return Object(members)
	case first == '[':
		text := append(make([]byte, 0, 128), '[')
		for more := n.Open(']'); more; more = n.More(']') {
			if len(text) > 1 {
				text = append(text, ", "...)
			}
			text = append(text, n.value(depth+1)...)
		}
		return string(append(text, ']'))
	case first == '"':
		return Quote(n.checked(n.Text()))
	case first > '9':
		return n.Value(0)
	}
	return n.number(n.Value(0))
}

func (n *normalizer) checked(s string) string {
	if strings.IndexByte(s, 0) >= 0 {
		n.Abort(ErrNul)
	}
	return strings.ToValidUTF8(s, "\ufffd")
}

func (n *normalizer) number(raw string) string {
	number, err := numeric.Parse(raw)
	text := number.String()
	if n.growthBytes += len(text) - len(raw); n.growthBytes > maxGrowthBytes {
		err = numeric.ErrOverflow
	}
	if err != nil {
		n.Abort(err)
	}
	if n.trim {
		return numeric.Trim(text)
	}
	return text
}

// Quote returns s as a JSON string.
func Quote(s string) string {
	var room [64]byte
	return string(jsonscan.Postgres.AppendQuoted(room[:0], s))
}

// Array builds an array.
func Array(elements []string) string { return "[" + strings.Join(elements, ", ") + "]" }

// Member is a name, unquoted, with its value.
type Member struct{ Name, Value string }

func compareNames(a, b Member) int {
	return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), strings.Compare(a.Name, b.Name))
}

// Object builds an object. Of members with the same name, the last wins. It sorts members.
func Object(members []Member) string {
	slices.SortStableFunc(members, compareNames)
	text := append(make([]byte, 0, 128), '{')
	for i, m := range members {
		if i+1 < len(members) && members[i+1].Name == m.Name {
			continue
		}
		if len(text) > 1 {
			text = append(text, ", "...)
		}
		text = append(append(jsonscan.Postgres.AppendQuoted(text, m.Name), ": "...), m.Value...)
	}
	return string(append(text, '}'))
}

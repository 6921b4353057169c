package transform

// Only the headers of a captured row say what two kinds of fields really hold. The chain knows where such a field is by now, so it warns
// if an expression names one:
//
//   - A decimal cannot hold NaN or an infinity. Its field is null, and change.HeaderExact has the value. Expr sees nil.
//   - Plain JSON has bytes as base64, which change.HeaderTypes says. Expr sees that text, whereas a source or a schema gives it the bytes.
//     It cannot decode them unasked, since expressions that call fromBase64 must go on working.

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// mention is a field that an expression names.
type mention struct {
	key, name string // the setting, and the field, or anyField
	parent    string // the name just before it, if any
	copy      *Field // that is set to it, if the expression does nothing else

	readsNotes       bool // the expression names change.HeaderExact
	takesAnyEncoding bool // the expression decodes the field, or only compares it with nil, with '' or with itself in the other row
}

// anyField is mentioned by an expression that hands a whole row to a function, or chooses its field by a variable.
const anyField = ""

var (
	// fieldOrText matches .name, ['name'], and any other quoted text, which names a field only in a call of get.
	fieldOrText    = regexp.MustCompile(`\??\.([\pL\w]+)|(?:\?\.)?\[\s*['"]([^'"]*)['"]\s*\]|'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)"`)
	wholeRow       = regexp.MustCompile(`\bvalue(?:\??\.(before|after))?\s*(?:$|[,)|;}\]]|\[\s*[^'"\s])`)
	takesWholeRows = regexp.MustCompile(`\b(toJSON|string|values|toPairs)\(|\bget\([^'"]*\)|\b(value|before|after)\[\s*[^'"\s]`)

	// indirectDecoding matches a call in a pipe, in a predicate, or of a variable.
	indirectDecoding = regexp.MustCompile(`fromBase64\(\s*(?:\)|#|\w+\s*(?:\)|\?\?))`)
)

// mentionsOf takes the settings of Expr.
func mentionsOf(c connect.Config) (all []mention) {
	for _, key := range slices.Sorted(maps.Keys(c)) {
		source := c[key]
		target, sets := strings.CutPrefix(key, "set.")
		if !isExpression(key) {
			continue
		}
		m, end := mention{key: key, readsNotes: strings.Contains(source, change.HeaderExact)}, -1
		if takesWholeRows.MatchString(source) {
			for _, row := range wholeRow.FindAllStringSubmatch(source, -1) {
				all = append(all, mention{key: key, name: anyField, parent: row[1], readsNotes: m.readsNotes})
			}
		}
		if sets && CopiedField(source) != nil {
			m.copy = NewField(target)
		}
		for _, at := range fieldOrText.FindAllStringSubmatchIndex(source, -1) {
			if isText := max(at[2], at[4]) < 0; isText && !isInCall(source, at[0], "get") {
				continue
			}
			if m.parent = m.name; at[0] != end {
				m.parent = ""
			}
			m.name, end = source[max(at[2], at[4], at[6], at[8]):max(at[3], at[5], at[7], at[9])], at[1]
			m.takesAnyEncoding = isDecoded(source, end) || isComparedAsIs(source[:at[0]], m.name, source[end:])
			all = append(all, m)
		}
	}
	return all
}

// isExpression takes a setting of Expr.
func isExpression(key string) bool {
	return strings.HasPrefix(key, "set.") || key == "filter" || key == "topic"
}

// isDecoded reports whether the field that ends at source[at] is inside a call of fromBase64, or is the last one before an indirect call.
func isDecoded(source string, at int) bool {
	untilNextField := recordReference.Split(source[at:], 2)[0]
	return isInCall(source, at, "fromBase64") || indirectDecoding.MatchString(untilNextField)
}

var (
	equalityBefore = regexp.MustCompile(`(nil|''|""|(?:before|after)\??\.\w+)\s*[=!]=\s*value[\w?.]*$`)
	equalityAfter  = regexp.MustCompile(`^\s*[=!]=\s*(nil\b|''|""|value\.(?:before|after)\??\.\w+)`)
)

// isComparedAsIs takes the name of a field, and the expression's text on both sides of it.
func isComparedAsIs(left, name, right string) bool {
	const reach = 200 // bounds the work for a long expression
	left = left[max(0, len(left)-reach):]
	for _, match := range [][]string{equalityBefore.FindStringSubmatch(left), equalityAfter.FindStringSubmatch(right)} {
		if match != nil && (!strings.Contains(match[1], ".") || strings.HasSuffix(match[1], "."+name)) {
			return true
		}
	}
	return false
}

// isInCall reports whether a call of the function encloses source[at].
func isInCall(source string, at int, function string) bool {
	for i, depth := at-1, 0; i >= 0; i-- {
		switch {
		case source[i] == ')':
			depth++
		case source[i] == '(' && depth > 0:
			depth--
		case source[i] == '(' && strings.HasSuffix(source[:i], function):
			return true
		}
	}
	return false
}

// uses reports whether the expression does more with the field of c than copy it to a column, which keeps what the headers say of it.
func (m mention) uses(c trace, v data.Value) bool {
	hasOtherParent := m.parent != "" && (len(c.path) < 2 || m.parent != c.path[len(c.path)-2])
	isCopied := m.copy != nil && isColumn(m.copy.in(v))
	return (m.name == anyField || m.name == c.path[len(c.path)-1]) && !hasOtherParent && !isCopied
}

// warnOfMentions takes the value that the step of l has got.
func (t *tracer) warnOfMentions(v data.Value, l *link) {
	for _, c := range t.traces {
		if c.path == nil {
			continue
		}
		tree, _ := treeAt(v, c.path)
		hasNaN := tree == nil && isNoNumber(c.note.Text) || slices.ContainsFunc(slices.Collect(maps.Values(c.note.Elements)), isNoNumber)
		isBase64 := c.kind == "bytes" && hasText(tree)
		for _, m := range l.mentions {
			switch name := c.path[len(c.path)-1]; {
			case hasNaN && !m.readsNotes && m.uses(c, v):
				l.warn(fmt.Sprintf("%s has taken NaN or an infinity in the decimal %.100q for nil: correct it at the source, or give such "+
					"records their own result, by testing (headers['%s'] ?? '') matches 'NaN|Infinity' first", m.key, name, change.HeaderExact))
			case isBase64 && m.name != anyField && !m.takesAnyEncoding && m.uses(c, v): // toJSON of a row should have base64
				l.warn(fmt.Sprintf("%s has taken the base64 of the bytes %.100q for their text, so its result may be wrong: write "+
					"fromBase64(… ?? '') around that field, and toBase64(…) around that if base64 is meant. For an array, write "+
					"map(…, fromBase64(# ?? ''))", m.key, name))
			}
		}
	}
}

func isNoNumber(note string) bool { return note == "NaN" || strings.HasSuffix(note, "Infinity") }

// hasText also looks at the elements of an array.
func hasText(tree any) bool {
	list, _ := tree.([]any)
	_, isText := tree.(string)
	return isText || slices.ContainsFunc(list, hasText)
}

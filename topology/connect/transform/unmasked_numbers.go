package transform

// MaskPattern cannot mask a number, since a mask is text and would change the field's type. But a card or a social security number may
// well be a JSON number or a bigint. So a number whose digits would be masked in a text is a warning.

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// smallestCard has 13 digits.
const smallestCard = 2e12

// castFloat matches a large float as Cast writes it, in which no pattern would find its digits.
var castFloat = regexp.MustCompile(`^\d\.\d{1,17}E\d\d?$`)

// warnOfUnmasked takes a whole key or value. Beside its rows, an envelope has only positions and times.
func (m *masking) warnOfUnmasked(v data.Value) {
	if c, isEnvelope := change.Of(v); isEnvelope {
		m.warnOfUnmaskedIn(c.Before, nil)
		m.warnOfUnmaskedIn(c.After, nil)
	} else {
		m.warnOfUnmaskedIn(v, nil)
	}
}

// warnOfUnmaskedIn takes the names of the fields that lead to v.
func (m *masking) warnOfUnmaskedIn(v data.Value, path []string) {
	if m.warn == nil {
		return
	}
	switch tree := v.Tree.(type) {
	case []any:
		for _, element := range tree {
			m.warnOfUnmaskedIn(v.Element(element), path)
		}
	case data.Object:
		below := append(path, "")
		for i := range tree {
			below[len(path)] = tree[i].Name
			m.warnOfUnmaskedIn(v.Member(i), below)
		}
	case data.Map:
		for _, entry := range tree {
			m.warnOfUnmaskedIn(v.Element(entry.Value), path)
		}
	default:
		if digits := m.digitsOf(v); digits == "" || !m.matchesNumber(digits) {
			return
		}
		if name, isAccepted := m.nameOfNumber(path); !isAccepted {
			m.warn(subjectOf(name) + " has a number that fits a pattern, but MaskPattern masks only text, so it has passed unmasked. If it is " +
				"personal data, hide it with an earlier MaskField; or Cast it to string, a float first to int64, and name it in fields, which " +
				"changes the type of the target's column. Otherwise add its name to the connector's setting " + UnmaskedKey)
		}
	}
}

// nameOfNumber returns a path for a warning. The keys of an object may be data, so after a few paths that end in a field, all further ones
// are *.FIELD, which UnmaskedKey also takes.
func (m *masking) nameOfNumber(path []string) (name string, isAccepted bool) {
	const pathsOfField = 3
	if name = strings.Join(path, "."); len(path) < 2 {
		return name, slices.Contains(m.unmasked, name)
	}
	anywhere := "*." + path[len(path)-1]
	if slices.Contains(m.unmasked, name) || slices.Contains(m.unmasked, anywhere) {
		return name, true
	}
	switch named := m.namedPaths[anywhere]; {
	case slices.Contains(named, name):
	case len(named) < pathsOfField && len(m.namedPaths) < maxWarnings:
		m.namedPaths[anywhere] = append(named, name)
	default:
		name = anywhere
	}
	return name, false
}

// digitsOf returns a number without its sign and a fraction of zeros, or "" for anything that no pattern can match.
func (m *masking) digitsOf(v data.Value) string {
	isTime := v.Schema != nil && strings.HasPrefix(v.Schema.Name, "io.debezium.time.")
	if isTime && !m.matchesParts {
		return ""
	}
	var text string
	switch tree := v.Tree.(type) {
	case int8, int16, int32, float32:
		if m.hasRegex {
			text = textOf(tree)
		}
	case int64:
		if m.hasRegex || tree >= smallestCard {
			text = strconv.FormatInt(tree, 10)
		}
	case float64:
		if m.hasRegex || tree >= smallestCard && tree == math.Trunc(tree) {
			text = strconv.FormatFloat(tree, 'f', -1, 64)
		}
	case string:
		if len(tree) > 2 && tree[1] == '.' && castFloat.MatchString(tree) && !m.everything {
			number, _ := strconv.ParseFloat(tree, 64) // the pattern leaves no error
			text = strconv.FormatFloat(number, 'f', -1, 64)
		}
	case data.Decimal:
		text = textOf(tree)
	}
	if whole, fraction, _ := strings.Cut(text, "."); strings.Trim(fraction, "0") == "" {
		text = whole
	}
	return strings.TrimPrefix(text, "-")
}

// matchesNumber passes over a match of some digits, which is chance unless the user has chosen both the field and the pattern.
func (m *masking) matchesNumber(digits string) bool {
	counts := func(f finding) bool { return m.matchesParts || f.to-f.from == len(digits) }
	return slices.ContainsFunc(m.finders, func(find finder) bool { return slices.ContainsFunc(find(nil, digits), counts) })
}

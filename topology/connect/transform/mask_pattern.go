package transform

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	maxFindings = 1 << 18  // in one text
	maxGrowth   = 16 << 20 // bytes by which masks may lengthen one record
	hashBytes   = 16
)

var errTooManyFindings = errors.New("the patterns match too often, or the masks would add more than 16 MiB: make the patterns narrower")

// bareNumber matches a number such as a captured numeric without a precision, which is text. One in ten long ones passes for a card.
// It is still masked, since it may be one.
var bareNumber = regexp.MustCompile(`^-?\d+(\.\d+)?$`)

var maskPattern = sided{
	name: "MaskPattern", doc: "Masks IP addresses, e-mail addresses, card numbers or a custom pattern in text.", new: newMaskPattern,
	keys: []connect.Key{
		{Name: "patterns", Type: connect.List, Doc: "any of ip, email and card; all three if neither this nor regex is set"},
		{Name: "regex", Doc: "a regular expression for what else to mask"},
		{Name: "replacement", Default: "XXX", Doc: "the replacement for a match of regex, with $1 or ${name} for groups"},
		{Name: "hash.key", Type: connect.Secret, Doc: "if set, each match is replaced by its keyed hash, so equal matches stay equal"},
		{Name: "fields", Type: connect.List, Doc: "the fields to search, including nested fields; all fields if not set"},
		syntaxKey,
	},
}

// finding is a range of a text, with its mask.
type finding struct {
	from, to int
	mask     string
}

// finder appends its matches in a text. It may stop once there are more than maxFindings.
type finder func(found []finding, s string) []finding

type masking struct {
	finders []finder
	hash    hash.Hash // may be nil
	room    int       // what is left of maxGrowth

	guessesCards bool                // it searches all fields for cards
	unmasked     []string            // the fields of UnmaskedKey
	namedPaths   map[string][]string // see nameOfNumber
	hasRegex     bool
	matchesParts bool         // it has both a regex and fields
	everything   bool         // see masksEverything
	warn         func(string) // of the current record; may be nil
}

func newMaskPattern(c connect.Config) (edit, []connect.Problem) {
	m := &masking{everything: masksEverything(c), hasRegex: c["regex"] != "", unmasked: c.List(UnmaskedKey), namedPaths: map[string][]string{}}
	m.matchesParts = m.hasRegex && len(c.List("fields")) > 0
	names := c.List("patterns")
	if len(names) == 0 && c["regex"] == "" {
		names = []string{"ip", "email", "card"}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		finders, ok := personal[strings.ToLower(name)]
		if !ok {
			return nil, connect.Problemf("patterns", "takes ip, email and card; a custom pattern goes into regex")
		}
		m.finders = append(m.finders, finders...)
		m.guessesCards = m.guessesCards || strings.EqualFold(name, "card") && len(c.List("fields")) == 0
	}
	if m.hasRegex {
		if problems := m.addRegex(c); problems != nil {
			return nil, problems
		}
	}
	if key := c["hash.key"]; key != "" {
		m.hash = hmac.New(sha256.New, []byte(key))
	}
	fields, problems := fieldsOf(c, "fields", c.List("fields")...)
	return func(v data.Value, r *connect.Record) (_ data.Value, err error) {
		m.room, m.warn = maxGrowth, r.Warn
		if len(fields) == 0 {
			m.warnOfUnmasked(v)
			v.Tree, err = m.tree(v, "")
			return v, err
		}
		return m.fields(v, fields)
	}, problems
}

func (m *masking) addRegex(c connect.Config) []connect.Problem {
	re, err := compileRegex(c["regex"])
	if err != nil {
		return connect.Problemf("regex", "%v", err)
	}
	by, err := compileReplacement(re, c["replacement"])
	if err != nil {
		return connect.Problemf("replacement", "%v", err)
	}
	most := maxFindings / (1 + re.NumSubexp())
	m.finders = append(m.finders, func(found []finding, s string) []finding {
		all, room := re.FindAllStringSubmatchIndex(s, most+1), m.room+len(s)
		for _, at := range all {
			if at[0] < at[1] && room >= 0 {
				mask := string(by(nil, s, at, room))
				found, room = append(found, finding{at[0], at[1], mask}), room-len(mask)
			}
		}
		if len(all) > most || room < 0 {
			m.room = -1 // some matches are not masked, so the record must fail
		}
		return found
	})
	return nil
}

func (m *masking) fields(v data.Value, fields []*Field) (data.Value, error) {
	v, err := defaults(false).own(v)
	for i := 0; i < len(fields) && err == nil; i++ {
		if field, ok := fields[i].Get(v); ok {
			m.warnOfUnmaskedIn(field, []string{fields[i].name})
			field.Tree, err = m.tree(field, fields[i].name)
			v.Tree = withMember(v.Tree.(data.Object), fields[i].in(v), field.Tree)
		}
	}
	return v, err
}

// tree masks all strings, and bytes that are text. Field names and map keys are unchanged. name is that of the nearest field.
func (m *masking) tree(v data.Value, name string) (_ any, err error) {
	switch tree := v.Tree.(type) {
	case string:
		if v.Schema == nil || v.Schema.Name != data.NameUUID && v.Schema.Name != data.NameZonedTimestamp {
			masked, err := m.text(tree)
			if masked != tree && m.warn != nil {
				m.warnOfNumbers(v, masked, name)
			}
			return masked, err
		}
	case []byte:
		return m.bytes(tree, name)
	case []any:
		out := slices.Clone(tree)
		for i := 0; i < len(out) && err == nil; i++ {
			out[i], err = m.tree(v.Element(out[i]), name)
		}
		return out, err
	case data.Object:
		out := slices.Clone(tree)
		for i := 0; i < len(out) && err == nil; i++ {
			out[i].Value, err = m.tree(v.Member(i), out[i].Name)
		}
		return out, err
	case data.Map:
		out := slices.Clone(tree)
		for i := 0; i < len(out) && err == nil; i++ {
			out[i].Value, err = m.tree(v.Element(out[i].Value), name)
		}
		return out, err
	}
	return v.Tree, nil
}

// warnOfNumbers takes a text that has been masked.
func (m *masking) warnOfNumbers(v data.Value, masked, name string) {
	text, _ := v.Tree.(string)
	if isField := name != ""; isField && m.guessesCards && bareNumber.MatchString(text) && findCards(nil, text) != nil {
		m.warn(fmt.Sprintf("field %.100q has a number that MaskPattern has masked as a card, but that may be an amount or an id: if the "+
			"field holds cards, put its whole path, or that of the array around it, into the fields of an earlier step of the same type "+
			"(in a change event's value as before.PATH and after.PATH); otherwise list the fields to search in fields", name))
	}
	if isJSON := v.Schema != nil && v.Schema.Name == data.NameJSON; isJSON && !json.Valid([]byte(masked)) && json.Valid([]byte(text)) {
		m.warn(fmt.Sprintf("field %.100q is no longer valid JSON, since MaskPattern has masked a number or punctuation in it: list only the "+
			"other fields in fields, or hide this one with MaskField", name))
	}
}

// bytes does not search binary data: a match by chance would damage a picture, and text in another encoding would be missed.
func (m *masking) bytes(b []byte, name string) ([]byte, error) {
	text := string(b)
	switch {
	case utf8.Valid(b):
	case m.everything: // as in a sink, which sees base64
		text = base64.StdEncoding.EncodeToString(b)
	default:
		if m.warn != nil {
			m.warn(subjectOf(name) + " has bytes that are not UTF-8, which MaskPattern cannot search, so they have passed unmasked: hide them " +
				"in an earlier MaskPattern with regex=.+ and fields, drop them with ReplaceField, or list only the other fields in fields")
		}
		return b, nil
	}
	masked, err := m.text(text)
	return []byte(masked), err
}

// subjectOf words the name of the nearest field for a warning.
func subjectOf(name string) string {
	if name == "" {
		return "a key or value"
	}
	return fmt.Sprintf("field %.100q", name)
}

// text matches all patterns against the original s, so that none matches in another's mask. Overlapping matches are masked as
// one.
func (m *masking) text(s string) (string, error) {
	var found []finding
	for _, find := range m.finders {
		found = find(found, s)
	}
	if len(found) > maxFindings || m.room < 0 {
		return "", errTooManyFindings
	}
	if len(found) == 0 {
		return s, nil
	}
	slices.SortStableFunc(found, func(a, b finding) int { return cmp.Compare(a.from, b.from) })
	out, end := make([]byte, 0, len(s)), 0
	for i := 0; i < len(found); {
		f := found[i]
		for i++; i < len(found) && found[i].from < f.to; i++ {
			f.to, f.mask = max(f.to, found[i].to), "XXX"
		}
		if out = append(out, s[end:f.from]...); m.hash == nil {
			out = append(out, f.mask...)
		} else {
			m.hash.Reset()
			m.hash.Write([]byte(s[f.from:f.to]))
			out = hex.AppendEncode(out, m.hash.Sum(nil)[:hashBytes])
		}
		end = f.to
	}
	m.room -= len(out) - end
	if m.room < 0 {
		return "", errTooManyFindings
	}
	return string(append(out, s[end:]...)), nil
}

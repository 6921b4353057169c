package messages

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect"
)

// Placeholders is the help text for a setting that is a Template.
const Placeholders = "${topic}, ${partition}, ${key}, ${key.FIELD}, ${value.FIELD} and ${header.NAME} stand for those of the record"

// Template builds a name from a record.
type Template struct {
	parts  []part
	escape func(string) string
}

// part is literal text, followed by a placeholder unless of is empty.
type part struct{ text, of, below string }

// ParseTemplate parses text with Placeholders. Their values are passed through escape; a topic is escaped between its dots, piece
// by piece.
func ParseTemplate(text string, escape func(string) string) (Template, error) {
	parts, ok := parse(text, []string{"topic", "partition", "key", "key.FIELD", "value.FIELD", "header.NAME"})
	if !ok {
		return Template{}, errors.New("has a placeholder that is unknown or not closed: " + Placeholders)
	}
	return Template{parts, escape}, nil
}

// ParseTemplateOf parses text that may have only the known placeholders, written as in Placeholders, such as "key.FIELD" or
// "offset". It rejects other braces, which are probably a placeholder without its dollar sign. The error is worded to follow the
// name of a setting.
func ParseTemplateOf(text string, known ...string) (Template, error) {
	parts, ok := parse(text, known)
	if t := (Template{parts, func(s string) string { return s }}); ok && !strings.ContainsAny(t.Sample(), "{}") {
		return t, nil
	}
	return Template{}, errors.New("takes braces only in ${" + strings.Join(known, "}, ${") + "}")
}

func parse(text string, known []string) (parts []part, ok bool) {
	for text != "" {
		before, rest, found := strings.Cut(text, "${")
		if !found {
			return append(parts, part{text: before}), true
		}
		name, rest, closed := strings.Cut(rest, "}")
		of, below, dotted := strings.Cut(name, ".")
		fits := func(k string) bool { return !dotted && k == of || below != "" && strings.HasPrefix(k, of+".") }
		if !closed || !slices.ContainsFunc(known, fits) {
			return nil, false
		}
		parts, text = append(parts, part{before, of, below}), rest
	}
	return parts, true
}

// Has reports whether the template has a placeholder of a kind, such as "key" for ${key} and ${key.id}.
func (t Template) Has(of string) bool {
	return slices.ContainsFunc(t.parts, func(p part) bool { return p.of == of })
}

// Sample returns a name with a letter for each placeholder, to validate the literal text.
func (t Template) Sample() string {
	var name strings.Builder
	for _, p := range t.parts {
		if name.WriteString(p.text); p.of != "" {
			name.WriteByte('x')
		}
	}
	return name.String()
}

// Fill builds the name. It fails if the value of a placeholder is missing or empty in the record.
func (t Template) Fill(r *connect.Record) (string, error) {
	return t.FillWith(r, func(_, of, text string) (string, error) {
		switch {
		case text == "":
			return "", errNothing
		case of != "topic":
			return t.escape(text), nil
		}
		pieces := strings.Split(text, ".")
		for i := range pieces {
			pieces[i] = t.escape(pieces[i])
		}
		return strings.Join(pieces, "."), nil
	})
}

var errNothing = errors.New("the record has nothing")

// FillWith builds a name whose escaping depends on the context. escape gets the name so far, the placeholder's kind, and its
// text, which may be empty. Errors: the record has no value for a placeholder, or the error of escape followed by "for ${…}".
func (t Template) FillWith(r *connect.Record, escape func(before, of, text string) (string, error)) (string, error) {
	var name strings.Builder
	for _, p := range t.parts {
		if name.WriteString(p.text); p.of == "" {
			continue
		}
		text, ok := p.lookUp(r)
		err := errNothing
		if ok {
			text, err = escape(name.String(), p.of, text)
		}
		if err != nil {
			return "", fmt.Errorf("%w for ${%s}", err, strings.TrimSuffix(p.of+"."+p.below, "."))
		}
		name.WriteString(text)
	}
	return name.String(), nil
}

func (p part) lookUp(r *connect.Record) (text string, ok bool) {
	v := r.Key
	switch p.of {
	case "topic":
		return r.Topic, true
	case "partition":
		return strconv.Itoa(int(r.Place.Number)), true
	case "offset":
		return strconv.FormatInt(int64(r.Place.Offset), 10), true
	case "digest":
		return r.Digest, true
	case "header":
		for _, h := range slices.Backward(r.Headers) {
			if h.Key == p.below {
				return string(h.Value), true
			}
		}
		return "", false
	case "value":
		v = r.Value
	}
	if p.below != "" {
		v = Tree(v)
		for field := range strings.SplitSeq(p.below, ".") {
			v, _ = v.Field(field) // what is not there is null
		}
	}
	return string(Bytes(v)), v.Tree != nil
}

// Escape percent-encodes the characters in special, and everything that is not printable text.
func Escape(s, special string) string {
	var out []byte
	done := 0
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		if r == utf8.RuneError || !unicode.IsGraphic(r) || strings.ContainsRune(special, r) {
			out = append(out, s[done:i]...)
			for _, b := range []byte(s[i : i+size]) {
				out = fmt.Appendf(out, "%%%02X", b)
			}
			done = i + size
		}
		i += size
	}
	if out == nil {
		return s
	}
	return string(out) + s[done:]
}

// Place returns topic/partition/offset, which is the same each time that a record is written.
func Place(r *connect.Record) string {
	return r.Place.Topic + "/" + strconv.Itoa(int(r.Place.Number)) + "/" + strconv.FormatInt(int64(r.Place.Offset), 10)
}

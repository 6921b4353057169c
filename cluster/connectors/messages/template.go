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

// Placeholders is for the description of a setting that is a Template.
const Placeholders = "${topic}, ${partition}, ${key}, ${key.FIELD}, ${value.FIELD} and ${header.NAME} stand for those of the record"

// Template makes a name of a record.
type Template struct {
	parts  []part
	escape func(string) string
}

// part is text, and a placeholder behind it unless of is empty.
type part struct{ text, of, below string }

// ParseTemplate reads text with Placeholders. What they stand for goes through escape, a topic piece by piece between its dots.
func ParseTemplate(text string, escape func(string) string) (Template, error) {
	parts, ok := parse(text, []string{"topic", "partition", "key", "key.FIELD", "value.FIELD", "header.NAME"})
	if !ok {
		return Template{}, errors.New("has a placeholder that is unknown or not closed: " + Placeholders)
	}
	return Template{parts, escape}, nil
}

// ParseTemplateOf reads text that has only the known placeholders, written as in Placeholders, such as "key.FIELD", or "offset". It
// takes no other braces, since those are a placeholder without its dollar. The error reads well behind the name of a setting.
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

// Has reports whether it has a placeholder of this, such as "key" for ${key} and ${key.id}.
func (t Template) Has(of string) bool {
	return slices.ContainsFunc(t.parts, func(p part) bool { return p.of == of })
}

// Sample is a name with a letter for each placeholder, to check the text around them.
func (t Template) Sample() string {
	var name strings.Builder
	for _, p := range t.parts {
		if name.WriteString(p.text); p.of != "" {
			name.WriteByte('x')
		}
	}
	return name.String()
}

// Fill makes the name. Error: something that the template asks for is missing or empty in the record.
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

// FillWith makes a name whose escapes depend on the place. escape gets the name so far, what the placeholder is of, and its text, which
// may be empty. Errors: the record has nothing for a placeholder, or that of escape with "for ${…}" behind it.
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

// Escape writes as %XX the bytes of the characters in special, and of all that is not printable text.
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

// Place is topic/partition/offset, which is the same each time that a record is written.
func Place(r *connect.Record) string {
	return r.Place.Topic + "/" + strconv.Itoa(int(r.Place.Number)) + "/" + strconv.FormatInt(int64(r.Place.Offset), 10)
}

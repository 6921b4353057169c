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
	t := Template{escape: escape}
	for text != "" {
		before, rest, found := strings.Cut(text, "${")
		if !found {
			t.parts = append(t.parts, part{text: before})
			break
		}
		name, rest, closed := strings.Cut(rest, "}")
		of, below, dotted := strings.Cut(name, ".")
		whole := !dotted && (of == "topic" || of == "partition" || of == "key")
		inner := below != "" && (of == "key" || of == "value" || of == "header")
		if !closed || !whole && !inner {
			return Template{}, errors.New("has a placeholder that is unknown or not closed: " + Placeholders)
		}
		t.parts, text = append(t.parts, part{before, of, below}), rest
	}
	return t, nil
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
	var name strings.Builder
	for _, p := range t.parts {
		if name.WriteString(p.text); p.of == "" {
			continue
		}
		text := p.lookUp(r)
		switch {
		case text == "":
			return "", fmt.Errorf("the record has nothing for ${%s}", strings.TrimSuffix(p.of+"."+p.below, "."))
		case p.of == "topic":
			pieces := strings.Split(text, ".")
			for i := range pieces {
				pieces[i] = t.escape(pieces[i])
			}
			name.WriteString(strings.Join(pieces, "."))
		default:
			name.WriteString(t.escape(text))
		}
	}
	return name.String(), nil
}

func (p part) lookUp(r *connect.Record) string {
	v := r.Key
	switch p.of {
	case "topic":
		return r.Topic
	case "partition":
		return strconv.Itoa(int(r.Place.Number))
	case "header":
		for _, h := range slices.Backward(r.Headers) {
			if h.Key == p.below {
				return string(h.Value)
			}
		}
		return ""
	case "value":
		v = r.Value
	}
	if p.below != "" {
		v = Tree(v)
		for field := range strings.SplitSeq(p.below, ".") {
			v, _ = v.Field(field)
		}
	}
	return string(Bytes(v))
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

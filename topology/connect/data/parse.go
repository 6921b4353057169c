package data

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxExponent is above that of every float64. It keeps a few bytes from standing for thousands of digits.
const maxExponent = 400

// ParseJSON reads one JSON value as a tree without a schema, which shares nothing with b. A byte order mark may stand before it. Of
// members with the same name the last counts, in the place of the first. An error tells the place, and shows nothing of b.
func ParseJSON(b []byte) (any, error) {
	// All strings without an escape are parts of this one copy.
	p := parser{text: string(b)}
	if strings.HasPrefix(p.text, "\ufeff") {
		p.at = len("\ufeff")
	}
	tree, err := p.value(0)
	if err != nil {
		return nil, err
	}
	if p.next(); p.at < len(p.text) {
		return nil, p.expected("the end")
	}
	return tree, nil
}

type parser struct {
	text string
	at   int
}

func (p *parser) expected(what string) error {
	if p.at >= len(p.text) {
		return fmt.Errorf("not JSON: it ends where %s is expected", what)
	}
	return fmt.Errorf("not JSON: %s is expected at byte %d", what, p.at+1)
}

// next skips spaces, and is zero at the end.
func (p *parser) next() byte {
	for ; p.at < len(p.text); p.at++ {
		if c := p.text[p.at]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

func (p *parser) take(word string) bool {
	if !strings.HasPrefix(p.text[p.at:], word) {
		return false
	}
	p.at += len(word)
	return true
}

func (p *parser) value(depth int) (any, error) {
	switch c := p.next(); {
	case c == '"':
		return p.quoted()
	case c == '-' || '0' <= c && c <= '9':
		return p.number()
	case (c == '{' || c == '[') && depth >= MaxDepth:
		return nil, fmt.Errorf("JSON is nested more than %d deep at byte %d", MaxDepth, p.at+1)
	case c == '{':
		return p.object(depth + 1)
	case c == '[':
		return p.array(depth + 1)
	case p.take("true"):
		return true, nil
	case p.take("false"):
		return false, nil
	case p.take("null"):
		return nil, nil
	}
	return nil, p.expected("a value")
}

func (p *parser) array(depth int) (any, error) {
	var room [16]any
	elements := room[:0]
	p.at++
	for p.next() != ']' {
		if len(elements) > 0 && !p.take(",") {
			return nil, p.expected("a comma or ]")
		}
		element, err := p.value(depth)
		if err != nil {
			return nil, err
		}
		elements = append(elements, element)
	}
	p.at++
	return append(make([]any, 0, len(elements)), elements...), nil
}

func (p *parser) object(depth int) (any, error) {
	var room [16]Member
	members := room[:0]
	p.at++
	for p.next() != '}' {
		if len(members) > 0 && !p.take(",") {
			return nil, p.expected("a comma or }")
		}
		if p.next() != '"' {
			return nil, p.expected("a name in quotes")
		}
		name, err := p.quoted()
		if err != nil {
			return nil, err
		}
		if p.next(); !p.take(":") {
			return nil, p.expected("a colon")
		}
		value, err := p.value(depth)
		if err != nil {
			return nil, err
		}
		members = append(members, Member{name, value})
	}
	p.at++
	return Unique(members), nil
}

// Unique makes a new Object of members. Of those with the same name the last counts, in the place of the first.
func Unique(members []Member) Object {
	o := make(Object, 0, len(members))
	var places map[string]int // for few names a search is faster
	if len(members) > 32 {
		places = make(map[string]int, len(members))
	}
	for _, m := range members {
		at, known := places[m.Name]
		for i := 0; places == nil && i < len(o) && !known; i++ {
			at, known = i, o[i].Name == m.Name
		}
		if known {
			o[at] = m
			continue
		}
		if places != nil {
			places[m.Name] = len(o)
		}
		o = append(o, m)
	}
	return o
}

func (p *parser) quoted() (string, error) {
	p.at++
	var built []byte
	for from := p.at; p.at < len(p.text); {
		switch c := p.text[p.at]; {
		case c == '"':
			p.at++
			if built == nil {
				return p.text[from : p.at-1], nil
			}
			return string(append(built, p.text[from:p.at-1]...)), nil
		case c == '\\':
			built = append(built, p.text[from:p.at]...)
			r, ok := p.escape()
			if !ok {
				return "", p.expected("an escape")
			}
			built, from = utf8.AppendRune(built, r), p.at
		case c < ' ':
			return "", p.expected("an escape instead of a control character")
		case c < utf8.RuneSelf:
			p.at++
		default:
			_, size := utf8.DecodeRuneInString(p.text[p.at:])
			if size == 1 {
				return "", p.expected("UTF-8")
			}
			p.at += size
		}
	}
	return "", p.expected("a quote")
}

// escape leaves half of a surrogate pair as it is, which is written as U+FFFD.
func (p *parser) escape() (r rune, ok bool) {
	if p.at+1 < len(p.text) {
		if i := strings.IndexByte(`"\/bfnrt`, p.text[p.at+1]); i >= 0 {
			p.at += 2
			return rune("\"\\/\b\f\n\r\t"[i]), true
		}
	}
	if r, ok = p.codeUnit(); !ok {
		return 0, false
	}
	p.at += 6
	if low, more := p.codeUnit(); more && utf16.DecodeRune(r, low) != utf8.RuneError {
		p.at += 6
		return utf16.DecodeRune(r, low), true
	}
	return r, true
}

func (p *parser) codeUnit() (rune, bool) {
	rest := p.text[p.at:]
	if len(rest) < 6 || rest[:2] != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(rest[2:6], 16, 16)
	return rune(n), err == nil
}

func (p *parser) digits() bool {
	from := p.at
	for p.at < len(p.text) && p.text[p.at]-'0' <= 9 {
		p.at++
	}
	return p.at > from
}

func (p *parser) number() (any, error) {
	from := p.at
	p.take("-")
	if !p.take("0") && !p.digits() {
		return nil, p.expected("a digit")
	}
	whole := p.at
	if p.take(".") && !p.digits() {
		return nil, p.expected("a digit")
	}
	mantissa := p.at
	if p.take("e") || p.take("E") {
		if _ = p.take("+") || p.take("-"); !p.digits() {
			return nil, p.expected("a digit")
		}
		if e, err := strconv.Atoi(p.text[mantissa+1 : p.at]); err != nil || e > maxExponent || e < -maxExponent {
			return nil, fmt.Errorf("the number at byte %d of the JSON has an exponent beyond %d", from+1, maxExponent)
		}
	}
	text := p.text[from:p.at]
	if p.at == whole {
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return n, nil
		}
	} else if f, err := strconv.ParseFloat(text, 64); err == nil {
		// Fifteen digits always come back from a float64.
		if p.at == mantissa && len(text) <= 16 || sameDigits(text[:mantissa-from], f) {
			return f, nil
		}
	}
	if d, ok := ParseDecimal(text); ok {
		return d, nil
	}
	return nil, fmt.Errorf("the number at byte %d of the JSON has more than %d digits", from+1, maxDigits)
}

// sameDigits reports whether f is written with the digits of a mantissa, but for zeros at both ends.
func sameDigits(mantissa string, f float64) bool {
	var room [32]byte
	shortest, _, _ := strings.Cut(string(strconv.AppendFloat(room[:0], f, 'e', -1, 64)), "e")
	shortest, mantissa = strings.Trim(shortest, "-0."), strings.Trim(mantissa, "-0.")
	for shortest != "" && mantissa != "" {
		shortest, mantissa = strings.TrimPrefix(shortest, "."), strings.TrimPrefix(mantissa, ".")
		if shortest[0] != mantissa[0] {
			return false
		}
		shortest, mantissa = shortest[1:], mantissa[1:]
	}
	return shortest == mantissa
}

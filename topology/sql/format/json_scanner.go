package format

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxNesting bounds objects and arrays in each other.
const maxNesting = 1000

// scanner walks JSON and checks it as RFC 8259 says. After a fault it stands at the end, so that every loop over it ends.
type scanner struct {
	text string
	at   int
	err  error
}

func (p *scanner) fail(at int, why string) {
	switch {
	case p.err != nil:
	case strings.TrimSpace(p.text) == "":
		p.err = errors.New("it is not JSON: it is empty")
	case at >= len(p.text):
		p.err = errors.New("it is not JSON: it ends too early")
	default:
		p.err = fmt.Errorf("it is not JSON: at byte %d %s", at+1, why)
	}
	p.at = len(p.text)
}

// peek passes over blanks. It returns 0 at the end.
func (p *scanner) peek() byte {
	for ; p.at < len(p.text); p.at++ {
		if c := p.text[p.at]; c > ' ' || c != ' ' && c != '\n' && c != '\r' && c != '\t' {
			return c
		}
	}
	return 0
}

// end wants nothing but blanks behind the value.
func (p *scanner) end() error {
	if p.peek(); p.at < len(p.text) {
		p.fail(p.at, "more follows the value; a record holds one")
	}
	return p.err
}

// open takes the bracket at which the scanner stands, and reports whether anything stands before the one that closes it.
func (p *scanner) open(closing byte) bool {
	if p.at++; p.peek() == closing {
		p.at++
		return false
	}
	return true
}

// more takes a comma, or the closing bracket.
func (p *scanner) more(closing byte) bool {
	c := p.peek()
	if c != ',' && c != closing {
		p.fail(p.at, "a comma or a closing bracket is missing")
		return false
	}
	p.at++
	return c == ','
}

// name takes the name of a field and its colon.
func (p *scanner) name() string {
	if c := p.peek(); c != '"' {
		if c == '}' {
			p.fail(p.at, "the object ends behind a comma")
		}
		p.fail(p.at, "a name in double quotes is missing")
		return ""
	}
	from := p.at
	escaped := p.quoted()
	to := p.at
	if p.peek() != ':' {
		p.fail(p.at, "a colon is missing")
		return ""
	}
	if p.at++; escaped {
		return unquote(p.text[from:to])
	}
	return p.text[from+1 : to-1]
}

// value takes any value, which stands inside depth brackets, and returns its text. That is of no use after a fault.
func (p *scanner) value(depth int) string {
	c := p.peek()
	from := p.at
	switch c {
	case '"':
		p.quoted()
	case '{', '[':
		if depth >= maxNesting {
			p.fail(from, "it is more than 1000 levels deep")
			return ""
		}
		closing := c + 2
		for more := p.open(closing); more; more = p.more(closing) {
			if c == '{' {
				p.name()
			}
			p.value(depth + 1)
		}
	case 't':
		p.word("true")
	case 'f':
		p.word("false")
	case 'n':
		p.word("null")
	case '/', '#':
		p.fail(from, "a comment stands, and JSON has none")
	case 'N', 'I':
		p.fail(from, "a value is missing; None, NaN and Infinity are none")
	default:
		p.number()
	}
	return p.text[from:p.at]
}

func (p *scanner) word(w string) {
	if !strings.HasPrefix(p.text[p.at:], w) {
		p.fail(p.at, "a value is missing")
		return
	}
	p.at += len(w)
}

func (p *scanner) number() {
	s, i := p.text, p.at
	if i < len(s) && s[i] == '-' {
		i++
	}
	from := i
	if i = pastDigits(s, i); i == from {
		p.fail(i, "a value is missing")
		return
	}
	if s[from] == '0' && i > from+1 {
		p.fail(from, "a number begins with 0")
		return
	}
	if i < len(s) && s[i] == '.' {
		from = i + 1
		i = pastDigits(s, from)
	}
	if i > from && i < len(s) && s[i]|0x20 == 'e' {
		if from = i + 1; from < len(s) && (s[from] == '+' || s[from] == '-') {
			from++
		}
		i = pastDigits(s, from)
	}
	if p.at = i; i == from {
		p.fail(i, "a digit is missing")
	}
}

func pastDigits(s string, i int) int {
	for i < len(s) && s[i]-'0' <= 9 {
		i++
	}
	return i
}

// endsPlain has the bytes that do not stand for themselves in a string.
var endsPlain = func() (table [256]bool) {
	for c := range table {
		table[c] = c < ' ' || c == '"' || c == '\\'
	}
	return table
}()

// quoted takes the string at which the scanner stands.
func (p *scanner) quoted() (escaped bool) {
	s := p.text
	for i := p.at + 1; i < len(s); i++ {
		switch c := s[i]; {
		case !endsPlain[c]:
		case c == '"':
			p.at = i + 1
			return escaped
		case c != '\\':
			p.fail(i, "a string has a line break or another control character that is not escaped")
			return false
		case i+1 == len(s) || strings.IndexByte(escapes, s[i+1]) >= 0 || codeUnit(s[i:]) >= 0:
			escaped = true
			i++
		default:
			p.fail(i, "a backslash begins no escape")
			return false
		}
	}
	p.fail(len(s), "")
	return false
}

// What may follow a backslash, and what that stands for.
const (
	escapes  = `"\/bfnrt`
	meanings = "\"\\/\b\f\n\r\t"
)

// codeUnit reads \uXXXX; -1 if s does not begin so.
func codeUnit(s string) rune {
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' {
		return -1
	}
	n, err := strconv.ParseUint(s[2:6], 16, 16)
	if err != nil {
		return -1
	}
	return rune(n)
}

// unquote gives the text of a string that was checked. Half of a surrogate pair becomes U+FFFD.
func unquote(quoted string) string {
	s := quoted[1 : len(quoted)-1]
	i := strings.IndexByte(s, '\\')
	if i < 0 {
		return s
	}
	var text strings.Builder
	text.Grow(len(s))
	for ; i >= 0; i = strings.IndexByte(s, '\\') {
		text.WriteString(s[:i])
		r := codeUnit(s[i:])
		if r < 0 {
			text.WriteByte(meanings[strings.IndexByte(escapes, s[i+1])])
			s = s[i+2:]
			continue
		}
		if s = s[i+6:]; utf16.IsSurrogate(r) {
			if r = utf16.DecodeRune(r, codeUnit(s)); r != utf8.RuneError {
				s = s[6:]
			}
		}
		text.WriteRune(r)
	}
	text.WriteString(s)
	return text.String()
}

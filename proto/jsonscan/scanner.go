package jsonscan

import (
	"errors"
	"fmt"
	"math/bits"
	"strings"
)

// maxNesting bounds the depth of objects and arrays in Value.
const maxNesting = 1000

// Scanner reads and validates JSON text. After an error it keeps that error and moves to the end of the text, so every loop over it
// ends; results are meaningless from then on. End returns the error.
type Scanner struct {
	text string
	at   int
	err  error
}

// New returns a Scanner at the start of text. What it returns are substrings of text.
func New(text string) Scanner { return Scanner{text: text} }

// NewAt returns a Scanner after a part of text that the caller has validated.
func NewAt(text string, offset int) Scanner { return Scanner{text: text, at: offset} }

// Offset returns the number of bytes consumed.
func (p *Scanner) Offset() int { return p.at }

// Abort ends the scan with an error of the caller's, unless the scan has an error already.
func (p *Scanner) Abort(err error) {
	if p.err == nil {
		p.err = err
	}
	p.at = len(p.text)
}

// Failed reports whether the scan has an error.
func (p *Scanner) Failed() bool { return p.err != nil }

func (p *Scanner) fail(at int, why string) {
	switch {
	case p.err != nil:
	case strings.TrimSpace(p.text) == "":
		p.err = errors.New("not JSON: it is empty")
	case at >= len(p.text):
		p.err = errors.New("not JSON: it ends too early")
	default:
		p.err = fmt.Errorf("not JSON: at byte %d %s", at+1, why)
	}
	p.at = len(p.text)
}

// Peek skips white space and returns the next byte without consuming it. It returns 0 at the end.
func (p *Scanner) Peek() byte {
	for ; p.at < len(p.text); p.at++ {
		if c := p.text[p.at]; c > ' ' || c != ' ' && c != '\n' && c != '\r' && c != '\t' {
			return c
		}
	}
	return 0
}

// End checks that only white space remains, and returns the first error of the scan. Its text starts with "not JSON".
func (p *Scanner) End() error {
	if p.Peek(); p.at < len(p.text) {
		p.fail(p.at, "more follows the value; a record holds one")
	}
	return p.err
}

// Open consumes the bracket that Peek has returned, and reports whether the object or array has an element. If it has none, Open
// also consumes the closing bracket.
func (p *Scanner) Open(closing byte) bool {
	p.at++
	if p.Peek() == closing {
		p.at++
		return false
	}
	return true
}

// More consumes a comma or the closing bracket, and reports whether another element follows.
func (p *Scanner) More(closing byte) bool {
	c := p.Peek()
	if c != ',' && c != closing {
		p.fail(p.at, "a comma or a closing bracket is missing")
		return false
	}
	p.at++
	return c == ','
}

// Name consumes the name of a member and its colon, and returns the name unquoted.
func (p *Scanner) Name() string {
	if c := p.Peek(); c != '"' {
		if c == '}' {
			p.fail(p.at, "the object ends after a comma")
		}
		p.fail(p.at, "a name in double quotes is missing")
		return ""
	}
	from := p.at
	escaped := p.quoted()
	to := p.at
	if p.Peek() != ':' {
		p.fail(p.at, "a colon is missing")
		return ""
	}
	p.at++
	if escaped {
		return Unquote(p.text[from:to])
	}
	return p.text[from+1 : to-1]
}

// Text consumes the string whose quote Peek has returned, and returns it unquoted.
func (p *Scanner) Text() string {
	from := p.at
	switch escaped := p.quoted(); {
	case p.err != nil:
		return ""
	case escaped:
		return Unquote(p.text[from:p.at])
	}
	return p.text[from+1 : p.at-1]
}

// Value consumes any value and returns its text. depth is the number of brackets that are open around it.
func (p *Scanner) Value(depth int) string {
	c := p.Peek()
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
		for more := p.Open(closing); more; more = p.More(closing) {
			if c == '{' {
				p.Name()
			}
			p.Value(depth + 1)
		}
	case 't':
		p.word("true")
	case 'f':
		p.word("false")
	case 'n':
		p.word("null")
	case '/', '#':
		p.fail(from, "a comment begins, which JSON does not allow")
	case 'N', 'I':
		p.fail(from, "a value is missing; None, NaN and Infinity are not JSON values")
	default:
		p.number()
	}
	return p.text[from:p.at]
}

func (p *Scanner) word(w string) {
	if !strings.HasPrefix(p.text[p.at:], w) {
		p.fail(p.at, "a value is missing")
		return
	}
	p.at += len(w)
}

func (p *Scanner) number() {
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
	p.at = i
	if i == from {
		p.fail(i, "a digit is missing")
	}
}

func pastDigits(s string, i int) int {
	for i < len(s) && s[i]-'0' <= 9 {
		i++
	}
	return i
}

// special marks the bytes that cannot stand unescaped in a string.
var special = func() (table [256]bool) {
	for c := range table {
		table[c] = c < ' ' || c == '"' || c == '\\'
	}
	return table
}()

const ones, highBits = 0x0101010101010101, 0x8080808080808080

// wordOf returns the first eight bytes of s, in little-endian order.
func wordOf(s string) uint64 {
	_ = s[7]
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
		uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
}

// markSpecial sets the high bit of each ASCII byte that is special, by a subtraction. Its borrow can mark only later bytes wrongly.
// Flipping bit 1 turns the quote into the first byte after the control characters.
func markSpecial(w uint64) uint64 { return ((w ^ ones*2) - ones*(' '+1)) | ((w ^ ones*'\\') - ones) }

// nextSpecial returns the index of the first special byte from i on, or at least len(s). It tests eight bytes at a time.
func nextSpecial(s string, i int) int {
	for ; i+8 <= len(s); i += 8 {
		w := wordOf(s[i : i+8])
		if found := markSpecial(w) &^ w & highBits; found != 0 {
			return i + bits.TrailingZeros64(found)/8
		}
	}
	for i < len(s) && !special[s[i]] {
		i++
	}
	return i
}

// quoted consumes a string, and reports whether it has an escape.
func (p *Scanner) quoted() (escaped bool) {
	s := p.text
	for i := nextSpecial(s, p.at+1); i < len(s); i = nextSpecial(s, i+1) {
		switch c := s[i]; {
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
			p.fail(i, "a backslash starts an invalid escape")
			return false
		}
	}
	p.fail(len(s), "")
	return false
}

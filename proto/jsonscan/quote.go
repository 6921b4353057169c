package jsonscan

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// The letters that may follow a backslash, and the characters that they stand for.
const (
	escapes  = `"\/bfnrt`
	meanings = "\"\\/\b\f\n\r\t"
)

// Style is a way to escape control characters. There are several because each user must keep its bytes: keys are partitioned and
// compacted by them.
type Style struct{ escaped [utf8.RuneSelf]string }

var (
	// SQL has the short escapes \n, \r and \t, and lower-case hex digits.
	SQL = newStyle("\n\r\t", `\u%04x`)
	// Connect also has \b and \f, and upper-case hex digits, like Kafka's JsonConverter.
	Connect = newStyle("\b\f\n\r\t", `\u%04X`)
	// Postgres has the short escapes of Connect and lower-case hex digits, like jsonb.
	Postgres = newStyle("\b\f\n\r\t", `\u%04x`)
)

func newStyle(short, long string) *Style {
	st := &Style{}
	for c := range int(' ') {
		st.escaped[c] = fmt.Sprintf(long, c)
	}
	for _, c := range []byte(short + `"\`) {
		st.escaped[c] = `\` + string(escapes[strings.IndexByte(meanings, c)])
	}
	return st
}

// AppendQuoted appends s as a JSON string. Each byte that is not valid UTF-8 becomes U+FFFD.
func (st *Style) AppendQuoted(dst []byte, s string) []byte {
	dst = append(dst, '"')
	from := 0
	for i := PlainBytes(s); i < len(s); i++ {
		c := s[i]
		if c >= ' ' && c < utf8.RuneSelf && c != '"' && c != '\\' {
			continue
		}
		replacement := string(utf8.RuneError)
		if c < utf8.RuneSelf {
			replacement = st.escaped[c]
		} else if _, size := utf8.DecodeRuneInString(s[i:]); size > 1 {
			i += size - 1
			continue
		}
		dst, from = append(append(dst, s[from:i]...), replacement...), i+1
	}
	return append(append(dst, s[from:]...), '"')
}

// codeUnit reads \uXXXX. It returns -1 if s starts with anything else.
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

// Unquote returns the text of a JSON string that a Scanner has accepted. An unpaired surrogate becomes U+FFFD.
func Unquote(quoted string) string {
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

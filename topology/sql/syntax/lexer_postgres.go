package syntax

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// postgresSigns are the signs that the full grammar adds, the longest first.
var postgresSigns = strings.Fields("!~~* !~~ !~* ~~* ->> #>> ||/ !~ ~~ ~* #> #- @> <@ && << >> ?| ?& ^@ |/ ~ ^ & | # @ ? :")

// blank is the length of the next space or comment. PostgreSQL's comments nest.
func (l *lexer) blank() int {
	s := l.text[l.at.Offset:]
	if l.dialect != Postgres || !strings.HasPrefix(s, "/*") {
		return blank(s)
	}
	for i, depth := 0, 0; i+1 < len(s); i++ {
		switch s[i : i+2] {
		case "/*":
			depth, i = depth+1, i+1
		case "*/":
			if depth, i = depth-1, i+1; depth == 0 {
				return i + 1
			}
		}
	}
	return 0
}

// scan reads the next token in the lexer's dialect, and returns its length.
func (l *lexer) scan() (kind tokenKind, text string, n int) {
	s := l.text[l.at.Offset:]
	kind, text, n = scan(s)
	switch {
	case l.dialect == "" || kind == endToken:
	case (s[0] == 'E' || s[0] == 'e') && strings.HasPrefix(s[1:], "'"):
		return scanEscaped(s)
	case s[0] == '$':
		if digits := span(s[1:], isDigit); digits > 0 {
			return parameterToken, s[1 : 1+digits], 1 + digits
		}
		if tag := 1 + span(s[1:], inWord); strings.HasPrefix(s[tag:], "$") {
			return scanDollarQuoted(s, s[:tag+1])
		}
	case kind == signToken || kind == badToken:
		for _, sign := range postgresSigns {
			if sign[0] == s[0] && len(sign) >= n && strings.HasPrefix(s, sign) && !startsComment(s[len(sign)-1:]) {
				return signToken, sign, len(sign)
			}
		}
	}
	return kind, text, n
}

func startsComment(s string) bool { return strings.HasPrefix(s, "--") || strings.HasPrefix(s, "/*") }

func scanDollarQuoted(s, quote string) (kind tokenKind, text string, n int) {
	text, _, closed := strings.Cut(s[len(quote):], quote)
	if !closed {
		return badToken, "this string has no end; close it with " + shown(quote), len(s)
	}
	return stringToken, text, len(text) + 2*len(quote)
}

// scanEscaped reads E'…', in which a backslash begins an escape.
func scanEscaped(s string) (kind tokenKind, text string, n int) {
	var value []byte
	for n = 2; n < len(s); {
		switch {
		case s[n] == '\\' && n+1 < len(s):
			var size int
			value, size = appendEscape(value, s[n+1:])
			n += 1 + size
		case strings.HasPrefix(s[n:], "''"):
			value, n = append(value, '\''), n+2
		case s[n] != '\'':
			value, n = append(value, s[n]), n+1
		case !utf8.Valid(value) || strings.Contains(string(value), "\x00"):
			return badToken, `an escape in this string is no character; write \u with 4 hexadecimal digits, or \\ for a backslash`, n + 1
		default:
			return stringToken, string(value), n + 1
		}
	}
	return badToken, `this string has no end; close it with ', and write \' for one inside it`, len(s)
}

// appendEscape decodes the escape after a backslash, and returns its length. An invalid one appends a zero byte.
func appendEscape(value []byte, s string) (_ []byte, size int) {
	if i := strings.IndexByte("bfnrt", s[0]); i >= 0 {
		return append(value, "\b\f\n\r\t"[i]), 1
	}
	if code, n := leadingDigits(s, 8, 3); n > 0 {
		return append(value, byte(code)), n
	}
	if code, n := leadingDigits(s[1:], 16, 2); s[0] == 'x' && n > 0 {
		return append(value, byte(code)), 1 + n
	}
	if s[0] != 'u' && s[0] != 'U' {
		return append(value, s[0]), 1
	}
	digits := 4
	if s[0] == 'U' {
		digits = 8
	}
	code, n := leadingDigits(s[1:], 16, digits)
	size = 1 + n
	if rest, paired := strings.CutPrefix(s[size:], `\u`); paired {
		if low, _ := leadingDigits(rest, 16, 4); utf16.DecodeRune(code, low) != utf8.RuneError {
			code, size = utf16.DecodeRune(code, low), size+6
		}
	}
	if n < digits || !utf8.ValidRune(code) {
		code = 0
	}
	return utf8.AppendRune(value, code), size
}

// leadingDigits reads at most most digits, and returns their value and their count.
func leadingDigits(s string, base, most int) (code rune, n int) {
	for n = min(most, len(s)); n > 0; n-- {
		if v, err := strconv.ParseUint(s[:n], base, 31); err == nil {
			return rune(v), n
		}
	}
	return 0, 0
}

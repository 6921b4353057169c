package syntax

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

type tokenKind uint8

const (
	endToken    tokenKind = iota
	wordToken             // a keyword or a bare name
	quotedToken           // `name` or "name"
	stringToken
	numberToken
	signToken
	parameterToken // $1
	badToken       // an error only once the parser reaches it, since an unquoted topic name may start with an invalid token
)

type token struct {
	kind tokenKind
	text string // without quotes; of a badToken, what is wrong
	key  string // a word in upper case, or a sign; else ""
	pos  Pos
	end  int // the offset after it
}

const byteOrderMark = "\ufeff"

// lexer splits text into tokens. A copy of it looks ahead.
type lexer struct {
	text    string
	at      Pos
	dialect Dialect // "": the grammar of Parse
}

func newLexer(text string) lexer { return lexer{text: text, at: Pos{Line: 1, Column: 1}} }

// skip moves on by n bytes. A line ends with LF, CRLF or CR.
func (l *lexer) skip(n int) {
	from := l.at.Offset
	for i, r := range l.text[from : from+n] {
		switch {
		case r == '\n', r == '\r' && !strings.HasPrefix(l.text[from+i+1:], "\n"):
			l.at.Line, l.at.Column = l.at.Line+1, 1
		case r != '\ufeff':
			l.at.Column++
		}
	}
	l.at.Offset += n
}

func (l *lexer) next() token {
	for n := l.blank(); n > 0; n = l.blank() {
		l.skip(n)
	}
	t := token{pos: l.at}
	var n int
	t.kind, t.text, n = l.scan()
	if t.kind == wordToken || t.kind == signToken {
		t.key = capitals(t.text)
	}
	l.skip(n)
	t.end = l.at.Offset
	return t
}

// blank is the length of the space or the comment that s begins with.
func blank(s string) int {
	switch {
	case strings.HasPrefix(s, "--"):
		return span(s, func(r rune) bool { return r != '\n' && r != '\r' })
	case strings.HasPrefix(s, "/*"):
		if end := strings.Index(s[2:], "*/"); end >= 0 {
			return end + 4
		}
		return 0
	}
	return span(s, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' })
}

// span returns the length of the prefix of s whose characters all satisfy in.
func span(s string, in func(rune) bool) int { return len(s) - len(strings.TrimLeftFunc(s, in)) }

func isDigit(r rune) bool    { return '0' <= r && r <= '9' }
func beginsWord(r rune) bool { return r == '_' || unicode.IsLetter(r) }
func inWord(r rune) bool     { return beginsWord(r) || unicode.IsDigit(r) || unicode.IsMark(r) }

// capitals converts only ASCII to upper case, so that no other letter becomes part of a keyword.
func capitals(s string) string { return shift(s, 'a', 'A') }

// shift replaces the 26 letters that begin at from by those that begin at to.
func shift(s string, from, to rune) string {
	return strings.Map(func(r rune) rune {
		if from <= r && r < from+26 {
			return r - from + to
		}
		return r
	}, s)
}

// scan reads the token at the start of s, and returns its length.
func scan(s string) (kind tokenKind, text string, n int) {
	r, size := utf8.DecodeRuneInString(s)
	switch {
	case s == "":
		return endToken, "", 0
	case beginsWord(r):
		n = span(s, inWord)
		return wordToken, s[:n], n
	case isDigit(r), r == '.' && len(s) > 1 && isDigit(rune(s[1])):
		return scanNumber(s)
	case r == '\'', r == '"', r == '`':
		return scanQuoted(s)
	}
	switch two := s[:min(2, len(s))]; two {
	case "<=", ">=", "<>", "!=", "||", "::", ":=", "->", "=>":
		return signToken, two, 2
	case "/*":
		return badToken, "this comment has no end; close it with */", len(s)
	case "==":
		return badToken, "there is no operator ==; write =", 2
	case "&&":
		return badToken, "there is no operator &&; write AND", 2
	case "//":
		return badToken, "a comment does not begin with //; write --", 2
	case "${":
		return badToken, "a variable" + unsupportedSuffix, 2
	}
	if strings.ContainsRune("()[],;.+-*/%=<>", r) {
		return signToken, s[:1], 1
	}
	return badToken, unexpectedCharacter(r), size
}

// unexpectedCharacter returns the error message for a character that starts no token.
func unexpectedCharacter(r rune) string {
	switch r {
	case '‘', '’', '‚', '´':
		return fmt.Sprintf("%c is a curly quote, as word processors make them; write ' around a string", r)
	case '“', '”', '„':
		return fmt.Sprintf(`%c is a curly quote, as word processors make them; write ' around a string, or " around a name`, r)
	case '–', '—', '−':
		return fmt.Sprintf("%c is a dash, as word processors make them; write - for a minus, or -- before a comment", r)
	case 0:
		return "a zero byte has no meaning here: the text may be UTF-16; save it as UTF-8"
	case '!':
		return "there is no operator !; write NOT"
	}
	return fmt.Sprintf("the character %q (%U) has no meaning here; a name that has it stands in backquotes", r, r)
}

func scanNumber(s string) (kind tokenKind, text string, n int) {
	n = span(s, isDigit)
	if strings.HasPrefix(s[n:], ".") {
		n += 1 + span(s[n+1:], isDigit)
	}
	if rest := s[n:]; len(rest) > 1 && (rest[0] == 'e' || rest[0] == 'E') {
		lead := 1
		if rest[1] == '+' || rest[1] == '-' {
			lead++
		}
		if digits := span(rest[lead:], isDigit); digits > 0 {
			n += lead + digits
		}
	}
	if more := span(s[n:], inWord); more > 0 {
		return badToken, fmt.Sprintf("%s is neither a number nor a name; put a space after the number, or backquotes around the name",
			shown(s[:n+more])), n + more
	}
	return numberToken, s[:n], n
}

// scanQuoted reads a string or a name. Its quote stands for itself where it is doubled; a backslash is a character like any other.
func scanQuoted(s string) (kind tokenKind, text string, n int) {
	quote := s[:1]
	kind, what := quotedToken, "name"
	if quote == "'" {
		kind, what = stringToken, "string"
	}
	for n = 1; ; n++ {
		i := strings.Index(s[n:], quote)
		if i < 0 {
			return badToken, fmt.Sprintf("this %s has no end; close it with %s, and write %[2]s%[2]s for one inside it", what, quote), len(s)
		}
		if n += i + 1; !strings.HasPrefix(s[n:], quote) {
			break
		}
	}
	if n == 2 && kind == quotedToken {
		return badToken, "a name cannot be empty; the empty string is ''", n
	}
	return kind, strings.ReplaceAll(s[1:n-1], quote+quote, quote), n
}

// Complete reports whether text ends with a semicolon outside strings, quoted names and comments. A prompt keeps reading until it
// does.
func Complete(text string) bool {
	l, last := newLexer(text), ""
	l.dialect = KSQL
	for t := l.next(); t.kind != endToken; t = l.next() {
		last = t.key
	}
	return last == ";"
}

// Strings returns the values of the string constants in a text, which need not parse.
//
// Unstable: it is for the engine.
func Strings(text string, dialect Dialect) (values []string) {
	l := newLexer(text)
	l.dialect = dialect
	for t := l.next(); t.kind != endToken; t = l.next() {
		if t.kind == stringToken {
			values = append(values, t.text)
		}
	}
	return values
}

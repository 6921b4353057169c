package syntax

import (
	"fmt"
	"strings"
)

// Error is an error at a position in a statement.
type Error struct {
	Pos     Pos
	Message string
	Code    string // the SQLSTATE, such as 42601; "": unknown
}

// Errorf returns an *Error at a position.
func Errorf(at Pos, format string, args ...any) error {
	return &Error{Pos: at, Message: fmt.Sprintf(format, args...)}
}

// Codef is Errorf with a SQLSTATE.
func Codef(code string, at Pos, format string, args ...any) error {
	return &Error{Pos: at, Message: fmt.Sprintf(format, args...), Code: code}
}

// Error returns "line:column: message".
func (e *Error) Error() string { return fmt.Sprintf("%d:%d: %s", e.Pos.Line, e.Pos.Column, e.Message) }

// Errors lists each *Error in err, which may join several.
func Errors(err error) []*Error {
	switch e := err.(type) {
	case *Error:
		return []*Error{e}
	case interface{ Unwrap() error }:
		return Errors(e.Unwrap())
	case interface{ Unwrap() []error }:
		var all []*Error
		for _, part := range e.Unwrap() {
			all = append(all, Errors(part)...)
		}
		return all
	}
	return nil
}

// shownWidth is how many characters of a line are shown on each side of a mark.
const shownWidth = 80

// Marked formats every *Error in err with its line of text and a caret under the position. Other errors are formatted unchanged,
// as are those of a text that HasSecrets.
func Marked(text string, err error) string {
	found := Errors(err)
	if len(found) == 0 || HasSecrets(text) {
		return err.Error()
	}
	told := make([]string, len(found))
	for i, e := range found {
		at := min(max(e.Pos.Offset, 0), len(text))
		before, after := []rune(strings.TrimPrefix(text[strings.LastIndexAny(text[:at], "\r\n")+1:at], byteOrderMark)), text[at:]
		if end := strings.IndexAny(after, "\r\n"); end >= 0 {
			after = after[:end]
		}
		before = before[max(0, len(before)-shownWidth):]
		line := strings.Map(printable, fmt.Sprintf("%s%.*s", string(before), shownWidth, after))
		told[i] = fmt.Sprintf("%s\n  %s\n  %s^", e, line, strings.Repeat(" ", len(before)))
	}
	return strings.Join(told, "\n")
}

// HasSecrets reports whether text creates a connector, whose settings may hold passwords. The text need not parse.
func HasSecrets(text string) bool {
	l, creating := newLexer(text), false
	l.dialect = KSQL
	for t := l.next(); t.kind != endToken; t = l.next() {
		if creating && t.key == "CONNECTOR" {
			return true
		}
		creating = t.is("CREATE", "SOURCE", "SINK") || creating && t.is("OR", "REPLACE")
	}
	return false
}

// printable removes terminal control characters from a user's text, and gives a tab the width of one character.
func printable(r rune) rune {
	if r < ' ' || r >= 0x7f && r < 0xa0 {
		return ' '
	}
	return r
}

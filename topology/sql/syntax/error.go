package syntax

import (
	"fmt"
	"strings"
)

// Error is what is wrong at one place of a statement.
type Error struct {
	Pos     Pos
	Message string
}

// Errorf makes an *Error.
func Errorf(at Pos, format string, args ...any) error {
	return &Error{at, fmt.Sprintf(format, args...)}
}

// Error is "line:column: message".
func (e *Error) Error() string { return fmt.Sprintf("%d:%d: %s", e.Pos.Line, e.Pos.Column, e.Message) }

// Errors lists the *Error in err, which may be joined of several.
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

// Marked tells of every *Error in err with its line of text and a mark under the place. Other errors are told as they are.
func Marked(text string, err error) string {
	found := Errors(err)
	if len(found) == 0 {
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

// printable keeps a user's text from steering a terminal, and gives a tab the width of the other characters.
func printable(r rune) rune {
	if r < ' ' || r >= 0x7f && r < 0xa0 {
		return ' '
	}
	return r
}

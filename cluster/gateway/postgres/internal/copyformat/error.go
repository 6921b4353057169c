package copyformat

import (
	"fmt"
	"strings"
)

// SQLSTATEs, named as in appendix A of PostgreSQL's manual.
const (
	protocolViolation        = "08P01"
	featureNotSupported      = "0A000"
	invalidDatetimeFormat    = "22007"
	characterNotInRepertoire = "22021"
	invalidParameterValue    = "22023"
	badCopyFileFormat        = "22P04"
	untranslatableCharacter  = "22P05"
	syntaxError              = "42601"
	duplicateColumn          = "42701"
	undefinedColumn          = "42703"
	programLimitExceeded     = "54000"
)

// Error is a fault in the options or the data. It may quote the data, so it is for the client and not for a log.
type Error struct {
	Code    string // the SQLSTATE
	Message string
	Hint    string // what to try; may be empty
	Line    int64  // where the row begins, from 1; in the format binary the number of the row; 0: not in a row
	Column  string // may be empty
}

// Error implements error.
func (e *Error) Error() string {
	var text strings.Builder
	if e.Line > 0 {
		fmt.Fprintf(&text, "line %d", e.Line)
		if e.Column != "" {
			text.WriteString(", column " + e.Column)
		}
		text.WriteString(": ")
	}
	text.WriteString(e.Message)
	if e.Hint != "" {
		text.WriteString("; " + e.Hint)
	}
	return text.String()
}

func errorf(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func (e *Error) hint(format string, args ...any) *Error {
	e.Hint = fmt.Sprintf(format, args...)
	return e
}

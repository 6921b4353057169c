package copyformat

// The codec reads 01.03.2024 as the first of March, as casts have since 0.3.0. PostgreSQL reads it as the third of January. So a file
// with such a date is refused: either reading would be wrong for someone, without a sign.

import (
	"regexp"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// namedOffset matches an ISO time with a zone such as GMT+0200. PostgreSQL rejects it. The codec counts it westwards, like GMT+2, while
// its writer means the east.
var namedOffset = regexp.MustCompile(`^\s*\d{4}-.*(?i:GMT|UTC)[+-]\d{3,4}\s*$`)

// checkDayOrder takes the text of a valid value.
func checkDayOrder(t *row.Type, text string) *Error {
	if t.Kind == row.Timestamp && strings.ContainsAny(text, "GgUu") && namedOffset.MatchString(text) {
		return errorf(invalidDatetimeFormat, "the zone of %.100q may be east or west of Greenwich", text).
			hint("write the offset without a name, as in 2024-01-31 10:00:00+02")
	}
	if !pgtext.DayFirst(t, text) {
		return nil
	}
	return errorf(invalidDatetimeFormat, "%.100q may begin with the day or with the month", text).
		hint("write dates as 2024-01-31, or load the column as text and convert it with to_date or to_timestamp")
}

package copyformat

// The codec reads 01.03.2024 as the first of March, as casts have since 0.3.0. PostgreSQL reads it as the third of January. So a file
// with such a date is refused: either reading would be wrong for someone, without a sign.

import (
	"regexp"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// dottedDate matches a date whose first two fields could both be the month.
var dottedDate = regexp.MustCompile(`(?:^|[^\d.:])0?(1[0-2]|[1-9])\.[-/. ]*0?(1[0-2]|[1-9])[-/., ]+\d{4}`)

// checkDayOrder takes the text of a valid value.
func checkDayOrder(t *row.Type, text string) *Error {
	isArray := t.Kind == row.Array
	if isArray {
		t = t.Element
	}
	if t.Kind != row.Date && t.Kind != row.Timestamp || !isArray && strings.IndexByte(text, '-') == len("yyyy") {
		return nil
	}
	for _, m := range dottedDate.FindAllStringSubmatch(text, -1) {
		if m[1] != m[2] {
			return errorf(invalidDatetimeFormat, "%.100q may begin with the day or with the month", text).
				hint("write dates as 2024-01-31, or load the column as text and convert it with to_date or to_timestamp")
		}
	}
	return nil
}

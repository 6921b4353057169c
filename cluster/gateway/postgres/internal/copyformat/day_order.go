package copyformat

// The codec reads 01.03.2024 as the first of March, as casts have since 0.3.0. PostgreSQL reads it as the third of January. So a file
// with such a date is refused: either reading would be wrong for someone, without a sign.

import (
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// checkDayOrder takes the text of a valid value.
func checkDayOrder(t *row.Type, text string) *Error {
	if !pgtext.DayFirst(t, text) {
		return nil
	}
	return errorf(invalidDatetimeFormat, "%.100q may begin with the day or with the month", text).
		hint("write dates as 2024-01-31, or load the column as text and convert it with to_date or to_timestamp")
}

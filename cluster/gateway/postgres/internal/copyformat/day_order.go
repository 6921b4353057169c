package copyformat

// The codec reads 01.03.2024 as the first of March, as casts have since 0.3.0. PostgreSQL reads it as the third of January. So a file
// with such a date is refused: either reading would be wrong for someone, without a sign. The same goes for the other texts of
// pgtext.Misreading.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const (
	lastMonth    = 12
	dayOrderHint = "write dates as 2024-01-31, or load the column as text and convert it with to_date or to_timestamp"
)

// yearLast has the first two numbers of a date such as 3/1/2024 that begins a value or an element of an array, perhaps after a weekday.
var yearLast = regexp.MustCompile(`(?:^|[{,"])\s*(?:[A-Za-z]+[,. ]+)?(\d\d?)[-/. ]+(\d\d?)[-/., ]+\d{4}`)

// refusingDayFirst marks the nested columns, whose values may be JSON also in the format BINARY.
func refusingDayFirst(columns []row.Column) []row.Column {
	columns = slices.Clone(columns)
	for i, c := range columns {
		if c.Type.Nested() {
			columns[i].Type, _ = row.RefusingDayFirst(c.Type)
		}
	}
	return columns
}

// checkDayOrder takes the text of a value, which may be invalid.
func checkDayOrder(t *row.Type, text string) *Error {
	isArray := t.Kind == row.Array
	for t.Kind == row.Array {
		t = t.Element
	}
	if t.Kind != row.Date && t.Kind != row.Timestamp || !isArray && strings.IndexByte(text, '-') == len("yyyy") {
		return nil
	}
	for _, m := range yearLast.FindAllStringSubmatch(text, -1) {
		first, _ := strconv.Atoi(m[1]) // the pattern has checked both
		second, _ := strconv.Atoi(m[2])
		switch {
		case first == second || second > lastMonth:
		case first > lastMonth:
			return errorf(invalidDatetimeFormat, "%.100q begins with the day, while PostgreSQL takes the month first", text).hint(dayOrderHint)
		default:
			return errorf(invalidDatetimeFormat, "%.100q may begin with the day or with the month", text).hint(dayOrderHint)
		}
	}
	return nil
}

// checkMisreading takes the text of a valid value.
func checkMisreading(t *row.Type, text string) *Error {
	if why := pgtext.Misreading(t, text); why != "" {
		cause, remedy, _ := strings.Cut(why, "; ")
		return errorf(invalidDatetimeFormat, "%.100q may be loaded as another time than is meant: %s", text, cause).hint("%s", remedy)
	}
	return nil
}

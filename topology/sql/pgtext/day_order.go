package pgtext

import (
	"regexp"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// dottedDate matches a date whose first two fields could both be the month.
var dottedDate = regexp.MustCompile(`(?:^|[^\d.:])0?(1[0-2]|[1-9])\.[-/. ]*0?(1[0-2]|[1-9])[-/., ]+\d{4}`)

// DayFirstWarning is for a text of which DayFirst is true.
//
// Unstable: it is for the engine and its gateways.
const DayFirstWarning = "a date such as 01.03.2024 is read with the day first, while PostgreSQL takes the month first; " +
	"write 2024-03-01, or use to_date"

// DayFirst reports whether Parse reads a valid text as another date than PostgreSQL does, because release 0.3.0 did.
//
// Unstable: it is for the engine and its gateways.
func DayFirst(t *row.Type, text string) bool {
	isArray := t.Kind == row.Array
	for t.Kind == row.Array {
		t = t.Element
	}
	if t.Kind != row.Date && t.Kind != row.Timestamp || !isArray && strings.IndexByte(text, '-') == len("yyyy") {
		return false
	}
	for _, m := range dottedDate.FindAllStringSubmatch(text, -1) {
		if m[1] != m[2] {
			return true
		}
	}
	return false
}

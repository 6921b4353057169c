package pgtext

import (
	"errors"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// DayFirstWarning is for a text of which DayFirst is true.
//
// Unstable: it is for the engine and its gateways.
const DayFirstWarning = "a date such as 01.03.2024 or 13/03/2024 is read with the day first, while PostgreSQL takes the month first; " +
	"write 2024-03-01, or read it as text and use to_date (in the dialect ksql, PARSE_DATE)"

// DayFirst reports whether Parse or FromJSON reads a valid text with the day first, as release 0.3.0 did and PostgreSQL does not.
//
// Unstable: it is for the engine and its gateways.
func DayFirst(t *row.Type, text string) bool {
	if !t.Nested() {
		return (t.Kind == row.Date || t.Kind == row.Timestamp) && row.BeginsWithDay(text)
	}
	refusing, hasDates := row.RefusingDayFirst(*t)
	if !hasDates {
		return false
	}
	_, err := Parse(refusing, text, time.UTC)
	if err != nil && strings.HasPrefix(strings.TrimSpace(text), "[") && !errors.Is(err, errDayFirst) {
		doc, _ := Parse(row.Of(row.JSON), text, nil) // an invalid text is not read at all
		if doc.Set {
			_, err = FromJSON(refusing, doc.Text, time.UTC)
		}
	}
	return errors.Is(err, errDayFirst)
}

package pgtext

// Parse accepts some texts of times with another meaning than PostgreSQL or their writer gives them. Stored views depend on its results,
// so those stay, and the user is warned:
//
//	text                           type          Parse         PostgreSQL
//	01.03.2024                     date          1 March       3 January
//	13/03/2024                     date          13 March      an error
//	2024-07-01 10:00 GMT+0200      timestamptz   12:00 UTC     an error; its writer means 08:00 UTC
//	Jul 1 2024 10:00 GMT+2         timestamptz   08:00 UTC     12:00 UTC
//	Jul 1 2024 10:00 +02           timestamp     08:00         10:00
//
// JavaScript's Mon Jul 01 2024 10:00:00 GMT+0200 is read as its writer means it, and needs no warning.

import (
	"regexp"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// The warnings have no colon or quotation mark, at which a query's status would cut them.
const (
	namedOffsetWarning = "a zone such as GMT+0200 or GMT+2 may be read on the wrong side of Greenwich; " +
		"write the offset without a name, as +02, or use to_timestamp"
	appliedOffsetWarning = "the offset in a text moves a value without time zone to UTC, while PostgreSQL ignores it; " +
		"write the date as 2024-03-01 and the time with 24 hours, or leave the offset out"
)

// offsetAfterClock has the name, the first digits and the minutes of an offset. Its end keeps it from matching within a date.
var offsetAfterClock = regexp.MustCompile(`(?i)(?::\d\d?|(?:^|[T_ ])\d{4,14})[\d.,]*[\s\pZ]*(?:[ap]m)? *` +
	`([a-z]*)[+-](\d+)(:[\d:]+)?(?:$|[^\d/.:-])`)

// offsetAfterDate is offsetAfterClock for a text such as 2024/07/01+02.
var offsetAfterDate = regexp.MustCompile(`\d()\+(\d+)(:[\d:]+)?`)

// Misreading returns a warning if Parse may read a valid text as another time than is meant, and otherwise "".
//
// Unstable: it is for the engine and its gateways.
func Misreading(t *row.Type, text string) string {
	if DayFirst(t, text) {
		return DayFirstWarning
	}
	if t.Kind != row.Array {
		return misreadOffset(t, text)
	}
	for t.Kind == row.Array {
		t = t.Element
	}
	if t.Kind != row.Timestamp && t.Kind != row.Time {
		return ""
	}
	for element := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(`{},"`, r) }) {
		if warning := misreadOffset(t, element); warning != "" {
			return warning
		}
	}
	return ""
}

// IsMisreading reports whether a warning is one of those of Misreading.
//
// Unstable: it is for the engine and its gateways.
func IsMisreading(warning string) bool {
	return warning == DayFirstWarning || warning == namedOffsetWarning || warning == appliedOffsetWarning
}

func misreadOffset(t *row.Type, text string) string {
	if t.Kind != row.Timestamp && t.Kind != row.Time {
		return ""
	}
	text = strings.TrimSpace(text)
	if _, _, usual := parseUsualTime(t.Kind, text); usual || len(text) > maxTimeBytes {
		return ""
	}
	m := offsetAfterClock.FindStringSubmatch(text)
	if m == nil {
		m = offsetAfterDate.FindStringSubmatch(text)
	}
	if m == nil || strings.Trim(m[2]+m[3], "0:") == "" {
		return ""
	}
	iso := isoTime.FindStringSubmatch(text)
	isISO := iso != nil && (iso[1] != "" || t.Kind == row.Time) // an array's element may have been split at the comma of its date
	named, hasMinutes := m[1] != "", len(m[2]) > 2
	switch zoned := t.Kind == row.Timestamp && t.Postgres != "timestamp"; {
	case !zoned && !isISO:
		return appliedOffsetWarning
	case zoned && named && isISO == hasMinutes:
		return namedOffsetWarning
	}
	return ""
}

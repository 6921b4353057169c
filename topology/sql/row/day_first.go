package row

// Release 0.3.0 reads 01.03.2024 and 13/01/2024 with the day first. PostgreSQL reads the one with the month first, and rejects the other.
// The meaning stays, so readers need to know when they have met such a text.

import (
	"errors"
	"slices"
	"strings"
)

// ErrDayFirst is the error of a type with RefusesDayFirst.
//
// Unstable: it is for the engine.
var ErrDayFirst = errors.New("a date begins with the day, while PostgreSQL takes the month first; write 2024-01-31")

// ErrDayOrder is the error for a date such as 01/03/2024, which may begin with the day or with the month.
//
// Unstable: it is for the engine.
var ErrDayOrder = errors.New("it does not tell the day from the month; write the year first, as 2024-01-31")

// BeginsWithDay reports whether a text is a valid date or timestamp that has a number for its day before another for its month.
//
// Unstable: it is for the engine.
func BeginsWithDay(text string) bool {
	if digits, _ := cutDigits(text); len(digits) > 2 {
		return false
	}
	m := moment{rest: strings.TrimSpace(text)}
	return m.whole() == nil && m.dayFirst && m.isAt(m.midnight())
}

// RefusingDayFirst returns a copy of t in which each date and timestamp has RefusesDayFirst. has is false if there is none.
//
// Unstable: it is for the engine.
func RefusingDayFirst(t Type) (_ Type, has bool) {
	if t.Kind == Date || t.Kind == Timestamp {
		t.RefusesDayFirst = true
		return t, true
	}
	if t.Element != nil {
		element, has := RefusingDayFirst(*t.Element)
		t.Element = &element
		return t, has
	}
	t.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		if marked, ok := RefusingDayFirst(f.Type); ok {
			t.Fields[i].Type, has = marked, true
		}
	}
	return t, has
}

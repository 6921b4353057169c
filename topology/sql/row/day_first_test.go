package row_test

import (
	"errors"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: exactly the valid dates that a number for the day begins are recognized, and refused on demand. Method: each order and separator.
func TestBeginsWithDay(t *testing.T) {
	refusing, _ := row.RefusingDayFirst(row.Of(row.Timestamp))
	for want, texts := range map[bool][]string{
		true: {"01.02.2024", "1. 2. 2024", "13/01/2024", "13.1-2024", " 31-1-2024 10:00", "Sat, 13/01/2024", "13th 1 2024"},
		false: {
			"", "03.03.2024", "3/3/2024", "01/13/2024", "01/02/2024", "13 Jan 2024", "1.Feb.2024", "Jan 5 2024", "2024.01.02", "20240102",
			"31.02.2024", "01.02.2024 and more", "10.1.2.3",
		},
	} {
		for _, text := range texts {
			if _, err := row.ParseText(refusing, text); row.BeginsWithDay(text) != want || errors.Is(err, row.ErrDayFirst) != want {
				t.Errorf("%q: %v, want %v", text, err, want)
			}
		}
	}
}

package source

import (
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: ordinary keys are decoded once. Method: dates and timestamps, alone and beside numbers. The control has escaped digits.
func TestOrdinaryKeysHaveNoDayFirst(t *testing.T) {
	for key, want := range map[string]bool{
		`"2024-02-01"`: false, `"2024-02-01T10:15:00.123456Z"`: false, "2024-02-01 10:15:00": false, "1706745600000": false,
		`{"a":1,"b":2,"d":"2024-02-01"}`: false, "17,2024-02-01": false, `"01.\u00302.20\u00324"`: true,
	} {
		if mayHaveDayFirst([]byte(key)) != want {
			t.Errorf("%s: want %v", key, want)
		}
	}
}

// Goal: no key with such a date is passed over. Method: any text, between digits, as the lengths of a binary format may be.
func FuzzMayHaveDayFirst(f *testing.F) {
	for _, text := range []string{"01.02.2024", "13/1/2024 10:15", "Wed, 31st-1-2024", "13 1, 2024", "1. 2. 2024T1015", "13th1st2024"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if row.BeginsWithDay(text) && (!mayHaveDayFirst([]byte(text)) || !mayHaveDayFirst([]byte("000"+text+"0"))) {
			t.Errorf("%q is passed over", text)
		}
	})
}

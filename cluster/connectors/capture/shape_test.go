package capture

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: no time.precision.mode changes a long TIME(3) in silence: the number under the schema is exact, or there is an error. That of
// adaptive names column, value and remedy. Method: times at and beyond the limits of int32, through a table and as converters take them.
func TestLongTimes(t *testing.T) {
	column := Typed(data.TypeInt64, data.NameMicroTime, func(text []byte) (any, error) {
		micros, _ := Clock(text)
		return micros, nil
	})
	column.Name, column.Digits = "took", 3
	for text, fits := range map[string]bool{
		"00:00:01": true, "596:31:23.647": true, "-596:31:23.648": true, "596:31:23.648": false, "-596:31:23.649": false, "838:59:59": false,
	} {
		for mode, unit := range map[string]int64{"": 1, "adaptive_time_microseconds": 1, "adaptive": 1000, "connect": 1000} {
			s := &Settings{Config: connect.Config{"time.precision.mode": mode}}
			table := &Table{shown: []int{0}, shaped: []Column{s.shaped(Name{}, column)}}
			var got int64
			row, _, err := table.object(Row{[]byte(text)}, false)
			if err == nil {
				got, err = typed.Whole(table.shaped[0].Schema, row[0].Value)
			}
			micros, _ := Clock([]byte(text))
			if (err == nil) != (fits || unit == 1) || err == nil && got*unit != micros {
				t.Errorf("%s with %q: %d, %v", text, mode, got, err)
			}
			for _, part := range []string{`"took"`, text, "adaptive_time_microseconds"} {
				if mode == "adaptive" && err != nil && !strings.Contains(err.Error(), part) {
					t.Errorf("%s is not in: %v", part, err)
				}
			}
		}
	}
}

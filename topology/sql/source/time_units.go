package source

import (
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// timeUnits has how many of each unit of TIME_UNITS make a millisecond. The names are stored.
var timeUnits = map[string]int64{"milliseconds": 1, "microseconds": 1e3, "nanoseconds": 1e6}

// unitsPerMs returns format.Spec.UnitsPerMs.
func (s Source) unitsPerMs() (all map[string]int64) {
	for _, c := range s.Columns {
		if n := timeUnits[c.TimeUnit]; n > 1 {
			if all == nil {
				all = map[string]int64{}
			}
			all[c.Name] = n
		}
	}
	return all
}

// setTimeUnits takes the value of TIME_UNITS, such as "created microseconds, seen milliseconds".
func (s *Source) setTimeUnits(list string) error {
	for entry := range strings.SplitSeq(list, ",") {
		entry = strings.TrimSpace(entry)
		space := strings.LastIndexByte(entry, ' ')
		name, unit := strings.TrimSpace(entry[:max(space, 0)]), strings.ToLower(entry[space+1:])
		if name == "" || timeUnits[unit] == 0 {
			return fmt.Errorf("%.100q is not a column followed by milliseconds, microseconds or nanoseconds", entry)
		}
		at := Find(s.ColumnNames(), syntax.Name{Text: name})
		if at < 0 {
			return fmt.Errorf("the declaration lists no column %s%s", syntax.QuoteName(name), syntax.DidYouMean(name, s.ColumnNames()))
		}
		t := s.Columns[at].Type
		for t.Kind == row.Array {
			t = *t.Element
		}
		if t.Kind != row.Timestamp && t.Kind != row.Time {
			return fmt.Errorf("column %s is no TIMESTAMP or TIME", syntax.QuoteName(name))
		}
		s.Columns[at].TimeUnit = unit
	}
	return nil
}

package debezium

// A number without a schema is read as milliseconds if its column is a timestamp. Debezium's numbers for a date are days, and so would
// all be times in the hour around 1970-01-01 00:00:00. A real timestamp there is a placeholder, which has whole seconds. Microseconds
// give times outside the years 1 to 9999, and so unreadable records, except those from 1968 to 1978, which no test can tell. A
// declaration settles that with TIME_UNITS.

import (
	"strings"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// maxDays is the number of 9999-12-31.
const maxDays = 2_932_896

// OnDays sets the function that is called before such a number is read as a timestamp. Call it before Reader.
//
// Unstable: it is for the engine.
func (f *Format) OnDays(report func(topic, column string) error) { f.days = report }

func (f *Format) checkDays(s format.Spec, slots []int, r row.Row, object []byte) error {
	for i, slot := range slots {
		if slot < 0 || f.days == nil || s.Columns[i].Type.Kind != row.Timestamp || s.UnitsPerMs[s.Columns[i].Name] > 0 {
			continue
		}
		ms, name := r[slot].Int(), s.Columns[i].Name
		if looksLikeDays := -maxDays <= ms && ms <= maxDays && ms%1000 != 0; !looksLikeDays {
			continue
		}
		if isText := strings.HasPrefix(rawField(string(object), name), `"`); !isText {
			if err := f.days(s.Topic, name); err != nil {
				return err
			}
		}
	}
	return nil
}

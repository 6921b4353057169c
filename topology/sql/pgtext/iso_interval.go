package pgtext

import (
	"strconv"
	"time"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// AppendISOInterval appends an interval, or an array of intervals, as IntervalStyle iso_8601 has it: P1Y2M3DT4H5M6.5S. Each field has
// its own sign, and those that are zero are left out. v must not be NULL.
func AppendISOInterval(dst []byte, t row.Type, v row.Value) []byte {
	if t.Kind == row.Array {
		texts := v.Parts()
		for i, element := range texts {
			if element.Set {
				texts[i] = row.FromText(string(AppendISOInterval(nil, *t.Element, element)))
			}
		}
		return Append(dst, row.ArrayOf(row.Of(row.Varchar)), row.Pack(texts...), nil)
	}
	const minute, hour = int64(time.Minute / time.Microsecond), int64(time.Hour / time.Microsecond)
	months, days, _ := v.Interval()
	micros := v.Micros()
	if months == 0 && days == 0 && micros == 0 {
		return append(dst, "PT0S"...)
	}
	dst = appendISOField(append(dst, 'P'), months/12, 'Y')
	dst = appendISOField(dst, months%12, 'M')
	if dst = appendISOField(dst, days, 'D'); micros == 0 {
		return dst
	}
	dst = appendISOField(append(dst, 'T'), micros/hour, 'H')
	if dst = appendISOField(dst, micros%hour/minute, 'M'); micros%minute == 0 {
		return dst
	}
	return append(strconv.AppendFloat(dst, float64(micros%minute)/1e6, 'f', -1, 64), 'S')
}

func appendISOField(dst []byte, amount int64, unit byte) []byte {
	if amount == 0 {
		return dst
	}
	return append(strconv.AppendInt(dst, amount, 10), unit)
}

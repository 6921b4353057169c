package format

import (
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// orInfinite reads an infinite date or timestamp from a field that has failed with err. Records have it as a word, as its number, or as
// the far time that this number stands for.
func orInfinite(k row.Kind, field string, v row.Value, err error) (row.Value, error) {
	if err == nil || k != row.Date && k != row.Timestamp {
		return v, err
	}
	sign := int64(1)
	if strings.HasPrefix(field, "-") {
		sign = -1
	}
	infinite := row.Infinity(k, sign)
	far := time.UnixMilli(infinite.Int()).UTC().Format("2006-01-02T15:04:05.9")
	if k == row.Date {
		far = time.Unix(infinite.Int()*24*60*60, 0).UTC().Format(time.DateOnly)
	}
	switch field {
	case "infinity", "-infinity", strconv.FormatInt(infinite.Int(), 10), far, far + "Z":
		return infinite, nil
	}
	return v, err
}

package dbtype

import (
	"bytes"
	"fmt"
	"strconv"
)

// AppendInterval appends an interval as PostgreSQL does with IntervalStyle = iso_8601, which is how change events have it.
func AppendInterval(dst []byte, months, days, micros int64) []byte {
	const second, minute, hour = 1_000_000, 60_000_000, 3_600_000_000
	if months == 0 && days == 0 && micros == 0 {
		return append(dst, "PT0S"...)
	}
	dst = appendField(appendField(appendField(append(dst, 'P'), months/12, 'Y'), months%12, 'M'), days, 'D')
	if micros != 0 {
		dst = appendField(appendField(append(dst, 'T'), micros/hour, 'H'), micros%hour/minute, 'M')
	}
	if micros %= minute; micros == 0 {
		return dst
	} else if micros < 0 {
		dst, micros = append(dst, '-'), -micros
	}
	seconds := bytes.TrimRight(fmt.Appendf(nil, "%d.%06d", micros/second, micros%second), "0")
	return append(append(dst, bytes.TrimSuffix(seconds, []byte("."))...), 'S')
}

func appendField(dst []byte, n int64, unit byte) []byte {
	if n == 0 {
		return dst
	}
	return append(strconv.AppendInt(dst, n, 10), unit)
}

package syntax

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// ParseDuration reads a duration that is not negative, written as in a statement ("5 minutes") or as in Go ("5m").
func ParseDuration(text string) (_ time.Duration, ok bool) {
	if d, err := time.ParseDuration(strings.TrimSpace(text)); err == nil {
		return d, d >= 0
	}
	words := strings.Fields(strings.ToUpper(text))
	if len(words) != 2 || !isUnit(words[1]) {
		return 0, false
	}
	unit := time.Duration(units[strings.TrimSuffix(words[1], "S")]) * time.Millisecond
	n, err := strconv.ParseInt(words[0], 10, 64)
	return time.Duration(n) * unit, err == nil && n >= 0 && n <= math.MaxInt64/int64(unit)
}

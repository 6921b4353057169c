package row

import (
	"slices"
	"strings"
)

// Entry is a key of a MAP with its value.
type Entry struct {
	Key   string
	Value Value
}

// PackMap builds a MAP. Of entries with the same key, the last wins. It sorts entries.
func PackMap(entries []Entry) Value {
	slices.SortStableFunc(entries, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	var room [128]byte
	packed := room[:0]
	for i, e := range entries {
		if i+1 == len(entries) || entries[i+1].Key != e.Key {
			packed = AppendPacked(packed, FromText(e.Key), e.Value)
		}
	}
	return FromText(string(packed))
}

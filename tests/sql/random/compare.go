package random

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

var decimalText = regexp.MustCompile(`^-?\d+\.\d+$`)

// Difference compares two multisets of rows in PostgreSQL's text form, and describes the rows that got has more or less often than
// want. It returns "" if there are none. Zeros at the end of a number are ignored, since a group of 1.0 and 1.00 may show either.
func Difference(got, want [][]string) string {
	surplus := map[string]int{}
	for sign, rows := range map[int][][]string{1: got, -1: want} {
		for _, r := range rows {
			r = slices.Clone(r)
			for i, v := range r {
				if decimalText.MatchString(v) {
					r[i] = strings.TrimSuffix(strings.TrimRight(v, "0"), ".")
				}
			}
			surplus[fmt.Sprintf("%q", r)] += sign
		}
	}
	maps.DeleteFunc(surplus, func(_ string, n int) bool { return n == 0 })
	if len(surplus) == 0 {
		return ""
	}
	const shown = 6
	description := fmt.Sprintf("%d rows instead of %d:", len(got), len(want))
	for _, r := range slices.Sorted(maps.Keys(surplus))[:min(shown, len(surplus))] {
		description += fmt.Sprintf("\n  %+d × %s", surplus[r], r)
	}
	return description
}

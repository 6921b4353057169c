package sorting

import (
	"cmp"
	"iter"
	"maps"
	"slices"
)

// Sort is slices.Sort.
func Sort[E cmp.Ordered](s []E) { slices.Sort(s) }

// SortFunc is slices.SortFunc.
func SortFunc[E any](s []E, compare func(a, b E) int) { slices.SortFunc(s, compare) }

// SortStableFunc is slices.SortStableFunc.
func SortStableFunc[E any](s []E, compare func(a, b E) int) { slices.SortStableFunc(s, compare) }

// Keys returns the keys of a map, ascending; nil for none.
func Keys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

// Copy returns the elements of s in a new slice, ascending; nil for none.
func Copy[E cmp.Ordered](s []E) []E { return slices.Sorted(slices.Values(s)) }

// SortedFunc is slices.SortedFunc.
func SortedFunc[E any](all iter.Seq[E], compare func(a, b E) int) []E {
	return slices.SortedFunc(all, compare)
}

package sorting

import (
	"cmp"
	"iter"
	"sort"
)

// None of these is inlined: that would copy its closure into every caller.

// Sort is slices.Sort.
//
//go:noinline
func Sort[E cmp.Ordered](s []E) {
	if len(s) > 1 {
		sort.Slice(s, func(i, j int) bool { return cmp.Less(s[i], s[j]) })
	}
}

// SortFunc is slices.SortFunc.
//
//go:noinline
func SortFunc[E any](s []E, compare func(a, b E) int) {
	if len(s) > 1 {
		sort.Slice(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
	}
}

// SortStableFunc is slices.SortStableFunc.
//
//go:noinline
func SortStableFunc[E any](s []E, compare func(a, b E) int) {
	if len(s) > 1 {
		sort.SliceStable(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
	}
}

// Keys returns the keys of a map, ascending; nil for none.
//
//go:noinline
func Keys[K cmp.Ordered, V any](m map[K]V) []K {
	if len(m) == 0 {
		return nil
	}
	keys := make([]K, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	Sort(keys)
	return keys
}

// Copy returns the elements of s in a new slice, ascending; nil for none.
//
//go:noinline
func Copy[E cmp.Ordered](s []E) []E {
	s = append([]E(nil), s...)
	Sort(s)
	return s
}

// SortedFunc is slices.SortedFunc.
//
//go:noinline
func SortedFunc[E any](all iter.Seq[E], compare func(a, b E) int) (s []E) {
	all(func(e E) bool {
		s = append(s, e)
		return true
	})
	SortFunc(s, compare)
	return s
}

// Package sorting sorts as the package slices does, with less to compile.
//
// slices.SortFunc is compiled anew for each type of element in each package that calls it, 11 KB of code each time. The functions
// here share one copy of the same algorithm, that of package sort. They are slower and allocate, so what sorts for each record or
// batch uses slices.
//
// It must not import anything of this module.
package sorting

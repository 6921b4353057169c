// Package sorting forwards to package slices. New code calls slices; this package goes with its last caller.
//
// It must not import anything of this module.
package sorting

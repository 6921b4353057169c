// Package bom detects the byte-order marks that identify the encoding of a text.
//
// The package must not guess the encoding of text without a mark: each caller decides how far to go with that.
package bom

// Package bom knows the byte-order marks with which text says how it is encoded.
//
// It must not guess at text without a mark: how far that may go is for each reader to decide.
package bom

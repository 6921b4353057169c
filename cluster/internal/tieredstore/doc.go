// Package tieredstore is a node's side of the object store: it opens the store with its keys, starts uploads and the reader of remote
// segments, and reports on both.
//
// Invariants: no request to the store delays the start of a node; once the cluster has encrypted an object, no node uploads plaintext.
//
// It must not decide what is uploaded or released (actors/tiering does), nor read a segment itself (package remotelog does).
package tieredstore

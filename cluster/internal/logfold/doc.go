// Package logfold keeps raft's warnings from flooding a node's log: it counts repeated lines, and logs each kind once a minute.
//
// It must not drop a line without counting it.
package logfold

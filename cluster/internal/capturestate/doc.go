// Package capturestate carries the state of captured tables from change data capture connectors to SQL.
//
//	source: Checkpoint → runner, once the records before it are durable → worker of any node: Table → SQL
//
// Invariant: a table is reported as complete only after its records are readable.
//
// The package must not import the packages that it joins.
package capturestate

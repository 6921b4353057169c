// Package batchtest makes small random topologies with their records, and tells by a batch evaluator what their final table has
// to be. Tests play them on operators, on whole tasks, and on members between which the tasks move.
//
// The evaluator must share no code with the operators. The package is for tests only.
package batchtest

// Package batchtest generates small random topologies with their records, and computes their expected final table with a batch
// evaluator. Tests run them on operators, on whole tasks, and on clusters in which the tasks move between nodes.
//
// The evaluator must share no code with the operators. The package is for tests only.
package batchtest

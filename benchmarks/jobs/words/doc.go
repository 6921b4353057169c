// Package words is the word count that benchmarks/jobs runs in a node and in a process of its own. It must not link package
// cluster.
package words

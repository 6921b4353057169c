// Package tally is the topology of tests/jobs: a table, two joins, windows, and an aggregate after a repartition topic, with
// results that follow from the input alone, however the tasks are timed.
//
//	orders → seen
//	orders → count by windows
//	orders + payments → count
//	orders + customers → repartition → progress → totals
//
// It must not link package cluster, and is for tests only.
package tally

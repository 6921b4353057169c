// Package tally is the topology of tests/jobs: a table, two joins, windows, and an aggregate behind a repartition topic, with
// results that follow from the input alone, however the tasks are timed.
//
//	orders → seen
//	orders → count by windows
//	orders + payments → count
//	orders + customers → repartition → progress → totals
//
// It must link no member, and is for tests only.
package tally

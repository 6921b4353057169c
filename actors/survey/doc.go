// Package survey is the actor that polls offsets for a watermark.Tracker, on behalf of all tasks of an application on one host.
// The tasks share each round, so requests to the cluster grow linearly with the number of partitions and not quadratically.
//
//	Request → wait until due → Plan → Progress of each group → Ends → Observe → respond to the requests from before the round
//
// Invariant: a request gets the result of a round that began after the request arrived.
//
// It must not know how offsets are read, or what tasks do with the results.
package survey

// Package survey is the actor that makes the rounds of a watermark.Tracker for all tasks of an application on one host. They share its
// rounds, so the requests to the cluster grow with the number of partitions and not with its square.
//
//	Request → wait until one is due → Plan → Progress of each group → Ends → Observe → answer those that came before the round
//
// Invariant: a request is answered by a round that began after it came.
//
// It must not know how offsets are read, or what tasks do with the answers.
package survey

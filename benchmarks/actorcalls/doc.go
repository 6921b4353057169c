// Actorcalls compares the latency of a call of a virtual actor with that of a durable produce.
//
// The nodes run in this process, with default settings, and one client reaches the first over gRPC. Produces with acks=all and
// calls take turns in short rounds, so that both meet the same disk. Each has one request in flight, and a random key among 1,000.
// A third load has many concurrent callers, whose calls share commits.
//
// Every reply is compared with the caller's own count; a difference ends the run with an error.
package main

// Package franz is the Kafka door of the benchmarks, by franz-go: servers are compared through a client that none of them has made.
//
// It must not be linked by cmd/millstream, whose first build it would lengthen.
package franz

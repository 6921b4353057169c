// Command python compares one Python worker with one process of Quix Streams, on the same node.
//
// Both count and sum a backlog of JSON payments for each card, with durable state. They emit a card's totals after each payment, or
// only after its last one. A run ends when a read_committed consumer has checked all totals. It begins before the worker registers,
// and at the first message of Quix Streams, which leaves out its start.
//
//	export CI_TOOLS=/var/cache/millstream-ci; .ci/install python/newest; .ci/install python/quixstreams
//	go run ./benchmarks/python
package main

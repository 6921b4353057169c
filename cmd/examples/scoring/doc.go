// Command scoring has a model score payments. The model is behind an HTTP service, and many payments are with it at once.
//
//	scoring-payments → Async(32): ask the service → scoring-scores
//
// The service is part of the program and listens on the loopback address. At its start it fits a logistic regression to
// generated payments. It takes 20 ms for an answer, as a larger model would: one payment after the other, that would be 20 s
// for the 1,000 of the example. The payments of one card are scored in their order.
//
//	go run ./cmd/examples/scoring -address localhost:9092
package main

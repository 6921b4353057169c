// Command scoring scores payments with a model. The model is served over HTTP, and many requests are in flight at once.
//
//	scoring-payments → Async(32): ask the service → scoring-scores
//
// The service is part of the program and listens on the loopback address. At its start it fits a logistic regression to generated
// payments. A response takes 20 ms, as with a larger model, so scoring the example's 1,000 payments one at a time would take 20
// s. The payments of one card are scored in order.
//
//	go run ./cmd/examples/scoring -address localhost:9092
package main

// Command replicator filters one very large topic into small ones, so that a service reads only what it cares about.
//
//	                  ┌→ replicator-chat     chat
//	replicator-events ┼→ replicator-billing  purchases, subscriptions
//	                  └→ replicator-safety   chat, reports
//
// The large topic is read once, however many services there are. The kind of an event is the prefix of its key, so no value is
// decoded. It is a job in its own process:
//
//	go run ./cmd/examples/replicator -address localhost:9092 -records 1000000
//
// The elapsed time is printed to standard error.
package main

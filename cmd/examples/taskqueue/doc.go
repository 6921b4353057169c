// Command taskqueue is a queue of tasks for each customer, with retries and dead letters.
//
//	taskqueue-tasks → Async(8): do the task, up to 4 attempts → taskqueue-done
//	                                                          ↘ taskqueue-dead-letter
//
// The tasks of one customer are done one after the other, and those of different customers at once. A task that fails waits
// and is tried again, which holds up only its customer. What cannot be done goes to the dead-letter topic, with the reason and
// where it came from, and the customer's queue goes on. The job logs each failure to the standard error.
//
// Use this where the order within a key matters, or the server is Kafka. Tasks that stand alone need no topology:
// client.Queue hands them to any number of workers, with retries, delays and dead letters (docs/queues.md).
//
//	go run ./cmd/examples/taskqueue -address localhost:9092
package main

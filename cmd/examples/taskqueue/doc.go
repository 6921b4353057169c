// Command taskqueue is a queue of tasks for each customer, with retries and dead letters.
//
//	taskqueue-tasks → Async(8): do the task, up to 4 attempts → taskqueue-done
//	                                                          ↘ taskqueue-dead-letter
//
// The tasks of one customer run in order, and those of different customers concurrently. A failed task is retried after a
// backoff, which blocks only its customer. A task that cannot be done goes to the dead-letter topic, with the reason and its
// origin, and the customer's queue continues. The job logs each failure to standard error.
//
// Use this where the order within a key matters, or the server is Kafka. Independent tasks need no topology: client.Queue
// distributes them to any number of workers, with retries, delays and dead letters (docs/clients/queues.md).
//
//	go run ./cmd/examples/taskqueue -address localhost:9092
package main

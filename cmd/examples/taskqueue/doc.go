// Command taskqueue is a queue of tasks for each customer, with retries and dead letters.
//
//	taskqueue-tasks → Async(8): do the task, up to 4 attempts → taskqueue-done
//	                                                          ↘ taskqueue-dead-letter
//
// The tasks of one customer are done one after the other, and those of different customers at once. A task that fails waits
// and is tried again, which holds up only its customer. What cannot be done goes to the dead-letter topic, with the reason and
// where it came from, and the customer's queue goes on. The job logs each failure to the standard error.
//
//	go run ./cmd/examples/taskqueue -address localhost:9092
package main

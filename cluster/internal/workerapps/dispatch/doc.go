// Package dispatch carries batches from the tasks of any node to the workers connected to any node, and their results back.
//
//	Run → actor: the node with the most free capacity → (Run → link → its actor) → pool: wait for a credit → session → worker
//	worker → session: decode, CheckResult → actor → pool: free the credit → (link) → Run returns
//
// Workers are grouped by generation, a random number that stands for one version of one application. Each node announces the capacity
// of its generations to the others. One supervised actor on each node, dispatch/workers, owns the workers, queues and announcements, and
// publishes a view of them. pool, view.choose and CheckResult decide, and read no clock.
// The goroutines of tasks and streams do all waiting.
//
// Invariants:
//   - Each request gets exactly one response, and a result in it has passed CheckResult.
//   - A worker has at most as many batches as it has asked for, and a batch waits at a node for queueTime at most. So memory is bounded
//     by what the tasks have in flight.
//   - The batches that workers have are charged to the node's share for workers. An application holds a quarter of it and a worker an
//     eighth, or one batch. A worker whose user is over a quota gets no batch.
//   - A large result stays charged as a request until its task has passed it on: see Lease.
//   - Only a worker's own goroutines wait for its stream.
//   - A crash of the actor ends the streams of its workers with a retryable error, and frees their memory. Their batches are sent again,
//     and none is blamed for it.
//
// It must not know definitions, ACLs or error policies.
package dispatch

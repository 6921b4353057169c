// Package api serves the routes under /api/v1, which curl and the console use, and /metrics/cluster. openapi.json describes them.
//
//	POST records: body → lines, all validated → batches by partition → port, as idempotent producers → offsets
//	GET records:  from → offsets → port, read committed → key, text, filter → lines or events, with progress between them
//	live feed:    first viewer → Source.Watch → a State each second → frame{patch, snapshot} → each viewer's own goroutine
//	logs:         ACLs → request to all nodes → their log buffers → merged by time; with follow, twice a second from each node's cursor
//	graph:        the guarded port draws the plan, on whichever node runs the application → operators and edges by name
//	trace:        ACLs → the applications that read the topic → request to all nodes → the trace, or why there is none
//	admin lists:  names that the caller may describe → contains, offset, limit → only that page is described (admin_openapi.json)
//
// Invariants:
//   - Every request goes to the guarded port as the caller, so any node serves the whole cluster.
//   - A body with an invalid line writes nothing. A record is reported once it is acknowledged, and a retried batch is not written
//     twice. A record that was read can be posted unchanged.
//   - A search ends when its client disconnects, and all filters together use at most half of the CPUs.
//   - One sample a second serves all viewers of the feed, and none is taken without a viewer. A frame is encoded once. A viewer that
//     has missed a frame gets the next one as a snapshot, so a slow viewer delays nobody and nothing queues up for it.
//   - The caller's credentials and ACLs are checked again before each frame, and for the log lines of each round.
//   - A node that does not return its log lines is named, and the lines of the other nodes are still returned. A follower gets each
//     line once, or a warning in place of lines that were overwritten before it read them.
//   - A trace is what a task has reported, never a prediction. It needs Read on the record's topic, leaves out applications and
//     output topics that the caller may not describe, and holds no key, value or error text.
//
// It must not keep anything for a client between two requests, nor know where the feed's metrics come from.
package api

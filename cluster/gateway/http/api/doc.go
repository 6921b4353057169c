// Package api has the stateless routes under /api/v1 for records, topics, groups, applications and the cluster: what curl and the
// console ask. openapi.json describes them.
//
//	POST records: body → lines, all checked → batches by partition → port, as idempotent producers → offsets
//	GET records:  from → offsets → port, read committed → key, text, filter → lines or events, with progress between them
//
// Invariants:
//   - Everything is asked of the guarded port in the name of who asks, so any member answers for the whole cluster.
//   - A body with a line that cannot be written writes nothing. A record is answered for when it is acknowledged, and a batch that is
//     sent again is not written twice.
//   - A record that is read can be posted as it is.
//   - A search ends with its client, and all filters together take at most half of the processors.
//
// It must not keep anything for a client between two requests.
package api

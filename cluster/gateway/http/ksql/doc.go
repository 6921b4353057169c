// Package ksql serves ksqlDB's REST API, on the router.
//
//	request → router: origin, authentication → body, bounded → cluster/statements → results, or rows in a framing → StreamWriter
//
// Invariants:
//   - A query counts as a change, because it may declare a topic: a page of another origin cannot run one.
//   - Every response is JSON or lines of JSON, so a value cannot forge a frame.
//   - A streaming response ends when its client disconnects or stops reading, and when the node shuts down.
//
// It must not decide about statements or ACLs: cluster/statements does.
package ksql

// Package fanout requests a named report, such as logs or metrics, from every node of a cluster, including this one. The code
// that registers a name defines the encoding of its requests and reports.
//
//	Offer("logs", f)                    on every node, at its start
//	AskAll("logs", request) → this node:   f, on the caller's goroutine
//	                        → other nodes: link → handler → pool → f → link
//
// Invariants: there is one Response for each node in the metadata table. A node that is dead, away, slow or without the report
// yields an error in its own Response, and delays the others until the deadline at most. Nothing runs between requests.
//
// It must not check ACLs: nodes trust each other. The caller authorizes the request first, or filters the responses.
package fanout

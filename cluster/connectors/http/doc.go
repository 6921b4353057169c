// Package http has the connectors that speak plain HTTP: a source that polls, a sink that posts, and a webhook.
//
//	http-source: GET with the cursor → answer → records, the last of which moves the cursor
//	http-sink:   records → a lane by key → requests of one or of several, each lane one at a time
//	webhook:     request → its secret → body by its type → records
//
// Invariants:
//   - A cursor moves only behind all records of its answer, and repeats nothing of the url, which may hold a secret.
//   - Neither a record nor an answer chooses the host that is asked.
//   - Nothing of a request to the webhook is parsed before its secret is found right.
//   - No error shows a body: servers repeat in theirs what they were sent.
//
// It must not know any one service.
package http

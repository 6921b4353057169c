// Package http has the connectors that speak plain HTTP: a source that polls, a sink that posts, and a webhook.
//
//	http-source: GET with the cursor → response → records, the last of which advances the cursor
//	http-sink:   records → a lane by key → requests of one or of several, each lane one at a time
//	webhook:     request → its secret → body by its type → records
//
// Invariants:
//   - A cursor advances only after all records of its response. It repeats nothing of the url, which may hold a secret.
//   - Neither a record nor a response can choose the host of a request.
//   - Nothing in a request to the webhook is parsed before its secret is verified.
//   - No error reveals a body, since servers echo what they were sent.
//
// The package must not depend on any particular service.
package http

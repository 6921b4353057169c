// Package httpway is the HTTP transport that the clients of a node's HTTP listener share: addresses, connections and
// authentication.
//
// Invariant: credentials are sent only to the given addresses, and never follow a redirect.
//
// The package must not know any route, or read a response body.
package httpway

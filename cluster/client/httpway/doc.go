// Package httpway is what the clients of a member's HTTP door share: its addresses, the connections and the login.
//
// Invariant: a login goes to the addresses that were given, and follows no redirection.
//
// It must not know a route, nor read an answer.
package httpway

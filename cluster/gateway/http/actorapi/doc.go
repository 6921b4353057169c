// Package actorapi serves the HTTP routes that call virtual actors and read their state.
//
// Invariant: a reply is sent as JSON or as opaque bytes, so a browser never renders it.
//
// It only translates: package calls validates and authorizes.
package actorapi

// Package actorapi serves the HTTP routes that call, inspect and repair virtual actors.
//
// Invariant: a reply is sent as JSON or as opaque bytes, so a browser never renders it.
//
// It only translates: package calls validates and authorizes.
package actorapi

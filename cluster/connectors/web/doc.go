// Package web is HTTP for connectors: the settings that all of them have, and a client that keeps to what a task may do.
//
// Invariants:
//   - Connections are made with the task's Dial, and never through a proxy.
//   - Credentials go to the origin that was asked for: a redirect to another is an error.
//   - An answer is bounded in time and in size, also after decompression.
//   - No error shows more of a URL than its scheme and its host, since paths and queries hold secrets and data.
//
// It must not know what is said over it, and does not try again.
package web

// Package web is the HTTP client of connectors, with its common settings. The client stays within what a task is allowed to do.
//
// Invariants:
//   - Connections are made with the task's Dial, and never through a proxy.
//   - Credentials go only to the requested origin. A redirect to another origin is an error.
//   - A response is bounded in time and in size, also after decompression.
//   - No error reveals more of a URL than its scheme and host, since paths and queries hold secrets and data.
//
// The package must not interpret bodies, and does not retry.
package web

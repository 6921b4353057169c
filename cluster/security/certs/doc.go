// Package certs turns certificate and key files into TLS configurations, and generates certificates for those who have none.
//
//	files → Open → Source.Config → a listener
//	          ↑ Reload, which the node calls
//	Authority → Pair → files
//
// Invariants:
//   - A Source always has a matching key pair. A broken file changes nothing, and is reported.
//   - A TLS session is resumed only under the files that it began with.
//   - No error and no log line contains any part of a key.
//
// It must not start a goroutine, nor map a certificate to a user: package login does.
package certs

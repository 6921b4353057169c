// Package certs turns files of certificates and keys into configurations of TLS, and makes certificates where there are none.
//
//	files → Open → Source.Config → a door
//	          ↑ Reload, which the member calls
//	Authority → Pair → files
//
// Invariants:
//   - A Source always has a key pair that fits. What is broken on the disk changes nothing, and is told.
//   - A session is resumed only under the files that it began with.
//   - No error and no line of the log has a part of a key.
//
// It must not start a goroutine, nor say which user a certificate names: login does.
package certs

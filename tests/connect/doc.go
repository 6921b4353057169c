// Package connect tests connectors in the real binary, against real systems, while the node is killed.
//
//	go test -tags integration ./tests/connect -args -kills 50
//
// A scenario skips with the reason where its system is not installed.
package connect

// Package visit is the login of connections whose requests each say who they are from: those of gRPC and HTTP.
//
//	Listen → a Visit for each connection, in the lobby → Begin, after TLS → Login for each request → admitted
//
// Invariants:
//   - What a request shows is checked once for its connection, one at a time; later ones only ask whether that login holds.
//   - A connection leaves the lobby with its first login, and is closed some seconds after the last one has ended.
//   - Neither a password nor a token is kept, or is part of an error.
//
// It must not know what is asked for, nor who may do it.
package visit

// Package entrance is what all doors do before they let somebody in: TLS, the login, and a place to wait for both.
//
//	listener → Lobby.Listen → Secure (TLS) → Logins → Admit → the door's own work, with Quotas
//
// Invariants:
//   - Connections that have not logged in are bounded in number and in time, and take no place of those that have.
//   - Neither a password nor a token is part of an error.
//
// It must not know a protocol, nor who may do what.
package entrance

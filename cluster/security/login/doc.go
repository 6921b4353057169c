// Package login authenticates clients by password (SASL PLAIN and SCRAM), by token (OAUTHBEARER, OIDC) or by certificate (mTLS).
// It is the listener.Authenticator of all gateways.
//
//	SCRAM ──────────────────────────────┐
//	PLAIN, Password → cache → limiter ──┴→ the credentials of the metadata, or the admin's ┐
//	OAUTHBEARER, Token → the keys of the issuer, fetched in the background ────────────────┼→ Principal, and an audit event
//	Certificate → the mapping rules ───────────────────────────────────────────────────────┘
//
// Invariants:
//   - To an unauthenticated client, an unknown name looks like a wrong password: in the response, in the salt and in the time
//     taken.
//   - Password checks use a bounded share of the CPUs, which is divided fairly among client addresses.
//   - Failed attempts by others never lock a user out.
//   - No error, audit event or log line contains a password, a token, or a name that was only claimed.
//
// It must not decide about authorization, nor know a gateway's protocol.
package login

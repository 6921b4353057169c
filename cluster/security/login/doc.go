// Package login finds out who somebody is: by a password, a token or a certificate. It is the listener.Authenticator of all doors.
//
//	SCRAM ──────────────────────────────┐
//	PLAIN, Password → recent → turns ───┴→ the credentials of the metadata, or the admin's ┐
//	OAUTHBEARER, Token → the keys of the issuer, fetched in the background ────────────────┼→ Principal, and a note for the audit
//	Certificate → the rules for names ─────────────────────────────────────────────────────┘
//
// Invariants:
//   - To a stranger, a name that is not there looks like a wrong password: in the answer, in the salt and in the work.
//   - Passwords take a bounded share of the processors, which is dealt out by address.
//   - Failures of others never lock a user out.
//   - No error, note or line of the log has a password, a token, or a name that was only claimed.
//
// It must not decide what somebody may do, nor know a door's protocol.
package login

// Package saslprep lets one password work by SCRAM both for clients that use it as typed, as Kafka's do, and for PostgreSQL's, which
// first normalize it (SASLprep, RFC 4013).
//
// A user's credential is derived from the password as typed. If SASLprep changes the password, the normalized form gets a second
// SCRAM-SHA-256 credential with the same salt, and a proof may match either. Its keys are stored as a companion: an entry of the user
// table under a reserved name. So the stored format and the requests are those of 0.3.0.
//
//	"pass\u00a0word" ─────────────────────────→ credential → user ann
//	       └ SASLprep → "pass word" → same salt → keys XOR a mask from ann's ServerKey → user millstream-saslprep-<hash of "ann">
//
// Invariants:
//   - No password matches the masked keys, so a companion is no account, even on a node that takes it for a user.
//   - The mask depends on the user's credential, so a companion stops working with it, even if nobody removes it.
//
// It must do no I/O.
package saslprep

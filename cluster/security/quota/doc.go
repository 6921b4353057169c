// Package quota holds the clients of one member to their shares of bytes and time.
//
//	door → Charge(use) → the limit from the metadata → the account of that share → a pause
//
// An account fills at the limit's rate, up to a second's worth. A use is never refused: it overdraws the account, and the client
// pauses until that is paid.
//
// Invariants:
//   - Who has no quota takes no lock and reads no clock.
//   - Accounts are bounded in number, whatever client ids are made up.
//
// It must not block, nor know a door.
package quota

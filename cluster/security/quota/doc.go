// Package quota enforces the client quotas of one node: byte rates (KIP-13) and request time (KIP-124).
//
//	gateway → Charge(use) → the limit from the metadata → the account of that quota entity → a throttle time
//
// An account is a token bucket: it fills at the limit's rate, up to one second's worth. A use is never rejected: it overdraws the
// account, and the client is throttled until the balance is zero again.
//
// Invariants:
//   - A client without a quota takes no lock and reads no clock.
//   - Accounts are bounded in number, however many client ids appear.
//
// It must not block, nor know a gateway.
package quota

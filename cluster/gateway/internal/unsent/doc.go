// Package unsent bounds what the gRPC and HTTP gateways hold for clients that have not read it yet.
//
//	Share → Account: one for each call → Reader.Fetch → Account.Open → the gateway writes → Give
//
// Invariants:
//   - Records are kept only if they were charged. A fetch response that does not fit is dropped, and fetched again in its turn.
//   - A call that holds nothing never waits for budget.Allowance bytes.
//   - A closed Account holds nothing, whatever is charged or given back later.
//
// It must not know a protocol.
package unsent

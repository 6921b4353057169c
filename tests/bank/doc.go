// Package bank is the crash test of virtual actors: random transfers among 10,000 accounts, while processes are killed and callers
// retry. The driver and the checker know only the contract below, so the accounts may be written in any language.
//
//	callers → transfer → account → credit → account       ledger, replies and final states → check
//	                        └ timer
//
// The application "bank" has the actor type "account". Messages, replies and states are the JSON of Message, Reply and Account. An
// account without state has the OpeningBalance.
//
//   - "transfer" is a call. If the balance is below the amount, the account emits "rejected". Otherwise it deducts the amount and a
//     deposit of 1, notes the transfer as open, sends "credit" to the other account, sets a timer named like the transfer for half a
//     second, and emits "debited".
//   - "credit" adds the amount, and emits "credited".
//   - The timer adds the deposit again, removes the open transfer, and emits "released".
//
// Each event is an Entry in the topic "ledger", keyed by its account. Handlers must not detect duplicates: that would hide them.
//
// On a cluster, a materialized view of bank.account runs through the crashes. At the end, it and the table must equal the states.
//
// It is for tests only.
package bank

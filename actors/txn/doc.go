// Package txn is the actor of the transaction coordinator for one transactional id (KIP-98): it feeds txn.Coordinator with the
// requests of producers and replicas, and carries out its effects.
//
//	Init, Add, End → core.Step → Append → leader of the id's partition → Appended → core.Step → reply to the caller
//	                                                                                         → Mark → leader of each partition
//
// An activation runs on the leader of the id's partition of __transaction_state, with the leader's term as its epoch. It first
// loads the id's row; earlier requests wait, up to a limit. When the term ends, it stops; pending requests fail and are retried
// at the next leader. An id without an open transaction passivates, and its row stays. An id with an open transaction never does,
// and package wake activates it in each new term, to enforce its timeout.
//
// Invariants: only Receive uses the core; a request gets exactly one response, a txn.Reply or an error.
//
// It must not make decisions about producers, epochs or markers, or block.
package txn

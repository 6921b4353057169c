// Package txn is the shell of the coordinator of one transactional id: it feeds txn.Coordinator with what producers and
// replicas ask, and carries out what that decides.
//
//	Init, Add, End → core.Step → Append → leader of the id's partition → Appended → core.Step → reply to the asker
//	                                                                                         → Mark → leader of each partition
//
// An activation lives beside the leader of the id's partition of __transaction_state, with that leader's term as its epoch.
// It reads the id's row first; requests that come earlier wait, up to a limit. When the term is over it is told, and ends:
// whoever waits is refused and asks the next one. An id without an open transaction is put to sleep: its row stays. One with
// an open transaction never is, and is woken in each new term (package wake): somebody has to watch its timeout.
//
// Invariants: the core is touched only in Receive; a request is answered exactly once, by a txn.Reply or by an error.
//
// It must not decide anything about producers, epochs or markers, and never block.
package txn

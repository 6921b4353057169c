// Package coordinators hosts the group and transaction coordinators of a node.
//
// The name of a group, or a transactional id, hashes to one partition of an internal topic. Its coordinator is an actor on the node
// that leads that partition, and has the leader's term as its epoch.
//
//	a request → find the partition → activate the coordinator in the current term → it loads its rows from the log
//	a term begins → a waker activates the coordinators that have members or an open transaction
//	a term ends → its waker stops → the coordinators of that term are told, and fail their waiting requests
//	now and then → a sweeper activates those whose offsets or ids have expired
//
// Invariant: the log accepts a coordinator's rows only in its term, so two coordinators of one name never both write.
//
// It must not decide about members or transactions (partition/machine does), and takes no lock.
package coordinators

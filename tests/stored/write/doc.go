// Command write makes the archives of a new format of the data directory. It has to be built in the tree of the commit that
// introduces the format:
//
//	git worktree add ../released bf5240a
//	cp -r tests/stored ../released/tests/
//	cd ../released && go run ./tests/stored/write bf5240a
//
// Further arguments after the commit add features. linked: other nodes can reach the writing node, which gives it newer metadata.
// transactions: some are committed, one is aborted, and one is open; this waits half a minute for a compaction pass. streams: a
// stream with removed records, and a queue with unacknowledged deliveries. markers: also a stream with a subject delete marker.
// erasure: erased records, and a topic that keeps two records per key. access: users, ACLs and quotas. schemas: registered
// schemas of each language. sql: declarations, and persistent queries with state. connect: a source and a sink that have copied a
// file. operations: a node that was recovered from a cluster of three, with balancer settings. capture: a source with a warning
// for one table, and a snapshot request for another. views: queries with stored plans, and state of each kind of operator.
// settings: group settings and cluster-wide defaults.
// actors: virtual actors with timers, a request id, and unfinished messages.
// workers: an application of workers with two versions.
//
// A release gets all features at once: the argument node writes them on one node, and cluster on three.
package main

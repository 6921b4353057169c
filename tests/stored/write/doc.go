// Command write makes the archives of a new format of the data directory. It has to be built in the tree of the commit that
// begins the format:
//
//	git worktree add ../released bf5240a
//	cp -r tests/stored ../released/tests/
//	cd ../released && go run ./tests/stored/write bf5240a
//
// With the word linked behind the commit, other members can reach the one that writes: its metadata is newer then. With the
// word transactions some are committed, one is aborted, and one is open; that waits half a minute for a pass of compaction.
// With the word streams there is one with removed records, and a queue that has some out. The word markers adds a stream
// with a subject delete marker to that. The word erasure adds erased records, and a topic that keeps two records of a key.
// With the word access there are users, rules and quotas. With the word schemas the registry has some of each language.
// With the word sql there are declarations and persistent queries that have state. With the word connect a source and a sink
// have copied a file. With the word operations the node was recovered from a cluster of three, and its balancer has settings.
// With the word capture a source warns of one table, and is asked for a snapshot of another.
//
// A release gets all of that at once: with the word node on one node, and with the word cluster on three.
package main

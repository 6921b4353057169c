// Command write makes the archives of a release, or of a new format of the data directory. It has to be built in the tree of that
// commit, and writes them into the current folder:
//
//	git worktree add ../released 6a023fc3
//	cp -r tests/stored ../released/tests/
//	cd ../released
//
// # A release
//
// A release gets all features at once: the argument node writes them on one node, and cluster on three. Each takes about four
// minutes. They need the Python environment of the gate, and an empty PostgreSQL database with wal_level=logical, which the variables
// PGHOST, PGPORT, PGDATABASE, PGUSER and PGPASSWORD name. Debian's pg_virtualenv provides one:
//
//	export CI_TOOLS=/var/cache/millstream-ci
//	.ci/install postgres && .ci/install python/newest
//	go build -trimpath -o write ./tests/stored/write
//	pg_virtualenv -t -o wal_level=logical ./write 6a023fc3 node
//	pg_virtualenv -t -o wal_level=logical ./write 6a023fc3 cluster
//
// For the next release, add its new features to the constant everything, and their checks to release_test.go. Nothing may expire: give
// a window, a request id or a time to live a century. Copy the archives to tests/stored/testdata, and add a row to
// tests/stored/README.md.
//
// # A format
//
//	go run -trimpath ./tests/stored/write COMMIT [FEATURE]
//
// Every archive has the records and the application of stored.Fill. A feature adds:
//
//	access        users, ACLs and quotas
//	actors        virtual actors with timers, a request id, and unfinished messages
//	capture       a source with a warning for one table, and a snapshot request for another
//	connect       a source and a sink that have copied a file
//	consumers     a consumer group (KIP-848) in the middle of a handover
//	erasure       erased records, and a topic that keeps two records per key
//	jobs          a listed job
//	linked        the newer metadata of a node that others can reach
//	markers       streams, and also one with a subject delete marker
//	operations    a node that was recovered from a cluster of three, with balancer settings
//	publishing    streams with counters, schedules and the other settings of publishes; consumers with priority groups
//	schemas       registered schemas of each language
//	settings      group settings and cluster-wide defaults
//	shares        a share group with a record in each state
//	sql           declarations, and persistent queries with state
//	streams       a stream with removed records, and a queue with unacknowledged deliveries
//	tiered        a tiered topic with its objects
//	transactions  committed ones, an aborted one and an open one; this waits half a minute for a compaction pass
//	views         queries with stored plans, and state of each kind of operator
//	workers       an application of workers with two versions
package main

// Package jobs tests jobs in processes of their own, each test against the built `millstream server` and against a real
// Apache Kafka, with the same expected results.
//
//	feed → server ← job, job (kill -9, SIGSTOP) … stop → their rows on disk, the topics read by franz-go → verify
//
// The program is tests/jobs/job, its topology tests/jobs/tally. Random topologies run in the test's own process.
// The tests named TestApplication… manage jobs through a cluster, and ask why applications are slow. Those named TestReleased…
// build the program from the commit of each release.
//
// Without $FOREIGN_CLIENTS `go test -tags integration` runs only the quick tests, and only on Millstream. To run everything:
//
//	export FOREIGN_CLIENTS=$(tests/foreign/fetch)
//	go test -tags integration ./tests/jobs -args -kills 10 -scenarios 100
//
// -long runs the long tests where there is no Kafka. -lose-members adds a job against three nodes that fail in turn. Tests that
// wait for sessions to end run last and concurrently. The others run one after the other: all at once they would starve the
// servers on two CPUs.
//
// Invariants: expected results follow from the input, never from what a server or a job reports; a checker has a negative
// control; every process listens on or talks to loopback only, and ends with its test.
package jobs

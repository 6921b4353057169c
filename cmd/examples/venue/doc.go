// Package venue is the harness of the examples that run as jobs in their own processes. It connects to an existing server,
// Millstream or Apache Kafka, with a Kafka client that produces the jobs' input and reads their results.
//
//	-address → topics → Send → Start: the job runs in this process → Read → stop
//
// Invariants:
//   - An example starts with empty topics, so that its output is always the same. If topics are left from an earlier run, it
//     reports them, and deletes nothing unless -reset is given.
//   - A job that fails ends every wait, with its error. No wait is longer than Patience.
//   - Main returns when all jobs have ended.
//
// The package must not know any example or link a node, and only the examples may import it.
package venue

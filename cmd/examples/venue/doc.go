// Package venue is what the examples have in common that are jobs in processes of their own: a server that is there
// already, Millstream or Apache Kafka, and a Kafka client that gives the jobs records and takes their results.
//
//	-address → topics → Send → Start: the job runs in this process → Read → stop
//
// Invariants:
//   - An example begins with empty topics, so that it prints the same each time. Where they are left from an earlier run it
//     says so, and deletes nothing unless it is given -reset.
//   - A job that fails ends every wait, with its error. No wait is longer than Patience.
//   - Main returns when all jobs have ended.
//
// It must not know any example or link a member, and no program but the examples may import it.
package venue

// Package task owns what one stream task decides: what to fetch, when a record counts as processed, what to
// send, and when which offset is committed. Like every core it has no clock, no goroutine and no lock. Unlike the
// others it calls user code, and it reads and writes rows of stores within a Step, so a Step may wait for the disk.
//
//	Open → TakeOver → Fence changelogs → open rows → restore → Locate → Fetch → Fetched → operators → outbox, changed rows
//	snapshot: freeze the changed rows → one changelog record for each → all before is acknowledged → Commit → Committed
//	  → apply rows and mark
//
// Outputs are gathered into batches, one in flight per output partition: what arrives meanwhile makes the
// next one. Rows of stores lie in layers: changed since the last snapshot, frozen by it, in the database.
//
// A commit is a transaction: the positions, the changelog records, what went to repartition topics, and with
// Graph.ExactlyOnce all other outputs. Records go on being processed while it ends; what they write waits for the next one.
// A task with nothing but positions for it has none, and applies its rows before it commits.
//
// Where a commit is cut off:
//   - before its end: it is aborted, and its records are done again on the rows of before;
//   - between its end and the database: the rows come from the changelogs, or were staged where there is none;
//   - without a transaction, between the database and the commit: input goes on at the later of mark and commit
//     (at the commit, where the task may have lived elsewhere);
//   - where the database is lost or does not fit its changelogs: it is wiped, and comes back from them.
//
// Stream time is the task's watermark: the lowest time of its inputs that are not idle. Surveys (see package watermark) tell it how far
// the writers of an input are, when a table is complete, and which source is the slowest. A task with one input that no application
// writes needs none.
//
// Where nothing comes and Graph.IdleAfter is set, stream time goes on with the clock, as far as something waits for it and
// the ends of the inputs say that there is nothing to read.
//
// Calls of an Async are effects, and their ends inputs. Positions go on past their records: a snapshot puts those that are unfinished
// into a store, and notes the oldest with the position.
//
// The task of a mailbox commits early when a caller or another actor waits for what it has written.
//
// A job's offsets can be changed from outside. Its task then resumes at its mark if that is exact, and otherwise reports the change.
//
// The count of dropped records is committed with the positions that pass them.
//
// A Watcher is told what the operators have counted. The trace of a record is what they count while it is processed, with where its
// outputs were acknowledged.
//
// Global is a core of its own, which keeps a global table for all tasks of a host; these wait for it before they locate. Run is what
// the tasks and hosts of a bounded run know of each other.
//
// Invariants:
//   - A store is the replay of what is committed of its changelog, up to the offset in the mark.
//   - The changelogs have the changes of exactly the records before the committed positions, and of the finished parts of a
//     record that a processor continues.
//   - What fails has no effect: the rows and outputs of a record that ends with an error are taken back.
//   - Changed rows in memory are bounded: at the limit they are frozen early, and while older ones are still
//     frozen the task stops reading.
//   - An input offset is committed only when every output of every record before it has been acknowledged.
//   - A position only moves past a record when the operators are done with it: its outputs are in the outbox,
//     it waits for a call, or its error policy let it go.
//   - Outputs that are not acknowledged are bounded: at the limit the task stops reading, in the middle of a
//     batch if need be.
//   - After a Step that failed or panicked no Step does anything more. What was not committed is done again
//     by the next life of the task.
//   - Two runs with the same inputs have the same effects, as far as the user's functions allow.
//
// It must not know topics' types, actors, or how effects are carried out; what is in a row is the operators'.
package task

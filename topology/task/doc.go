// Package task owns what one stream task decides: what to fetch, when a record counts as processed, what to
// send, and when which offset is committed. Like every core it has no clock, no goroutine and no lock. Unlike the
// others it calls user code, and it reads and writes rows of stores within a Step, so a Step may wait for the disk.
//
//	Open → Fence changelogs → open rows → restore → Locate → Fetch → Fetched → operators → outbox, changed rows
//	snapshot: freeze the changed rows → all outputs before it are acknowledged → one changelog record for each row
//	  → Send → Sent → apply rows and mark → Commit → Committed
//
// Outputs are gathered into batches, one in flight per output partition: what arrives meanwhile makes the
// next one. Rows of stores lie in layers: changed since the last snapshot, frozen by it, in the database.
//
// Where each step of a commit is cut off:
//   - before all outputs and changelog records are acknowledged: what was processed since the last commit is
//     done again, on stores that may have it already;
//   - between the database and the commit: nothing is done again, input goes on at the later of mark and commit
//     (at the commit, where the task may have lived elsewhere);
//   - where the database is lost or does not fit its changelogs: it is wiped, and comes back from them.
//
// Where nothing comes and Graph.IdleAfter is set, stream time goes on with the clock, as far as something waits for it and
// the ends of the inputs say that there is nothing to read.
//
// Invariants:
//   - No row is written to its changelog before every output of what changed it is acknowledged: a store never says
//     of a result that it was given out when it may still get lost.
//   - No row is applied, and no position committed, before its changelog record is acknowledged: a store is the
//     replay of its changelog, up to the offset in the mark.
//   - What fails has no effect: the rows and outputs of a record that ends with an error are taken back.
//   - Changed rows in memory are bounded: at the limit they are frozen early, and while older ones are still
//     frozen the task stops reading.
//   - An input offset is committed only when every output of every record before it has been acknowledged.
//   - A position only moves past a record when the operators are done with it: its outputs are in the outbox,
//     or its error policy let it go.
//   - Outputs that are not acknowledged are bounded: at the limit the task stops reading, in the middle of a
//     batch if need be.
//   - After a Step that failed or panicked no Step does anything more. What was not committed is done again
//     by the next life of the task: at least once.
//   - Two runs with the same inputs have the same effects, as far as the user's functions allow.
//
// It must not know topics' types, actors, or how effects are carried out; what is in a row is the operators'.
package task

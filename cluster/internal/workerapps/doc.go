// Package workerapps runs applications of virtual actors whose handlers are in workers: processes in any language that connect to a
// node. docs/process/worker-protocol.md describes what they see.
//
//	Work → validate, authorize → decide → store the definition → package dispatch serves the stream
//	the metadata changes → refresh → a revision for each application → the reconciler runs its topology on every node
//	a task's batch → ledger: which messages? → dispatch → check the topics → results, or the error policy → ledger
//	an input with options → inputReader: the id, and a captured table's row → the mailbox
//
// decide and ledger are pure. Port adds these applications to the requests about all applications.
//
// Invariants:
//   - Every change of a definition is a compare-and-set. A worker that reconnects makes none.
//   - A batch goes only to a worker of the owner, while the owner may read all that it is made of. A record is emitted only to a topic
//     that the owner may write.
//   - A version with the same actor types restarts no task. A failed message stops no task.
//   - With authentication, the text of an exception reaches no log line and no status that is not redacted for its reader.
//
// It must not depend on gateways, apart from their budget.
package workerapps

// Package meta is the machine of the metadata log: what exists in the cluster, as a fold over committed
// commands. It also holds the decisions that lead to a command, because both must agree on what may be
// done.
//
//	request → Policy.…(table, request) → command → metadata log → Machine.Apply → new placement.Table
//
// A decision looks at the newest table and refuses with a message that helps. Apply checks again what a
// second decider could have changed in between (names, counts, free ids), and that check is the one that
// counts: of two requests for one name, decided against the same table, the one that comes first in the log
// wins.
//
// Ids are given by the machine from counters that never go back: replica ids count up from the first
// member's metadata replica, a topic id is a hash of the cluster id and a counter, an application's epoch
// counts its placements and outlives its tasks.
//
// A member whose start is older than the last one known, or that is a second copy of a directory, is refused: such a log lacks
// what its replicas have acknowledged.
//
// A partition moves in two commands: MoveReplicas says who is to have it, and ReplicasMoved that they do. Between the two nobody
// here knows who decides about its log, so all who may do stay in the table, and nobody who was to leave is called back.
//
// Users, rules and quotas change by one command that is never refused: partition/permit has checked each item before.
//
// Definitions change by one command that is taken whole or not at all. It names the version that each has to have, and carries the
// number of its request: the machine knows the last of these again, so who asks twice is not taken for somebody else.
//
// Group settings and cluster-wide defaults change by one command. Only what was set is stored; the table has the resolved values.
//
// Invariants:
//   - State is a function of the committed commands alone: no clock, no chance, no map order.
//   - A refused command changes nothing.
//   - What only clusters of several members have is written by a format version of its own. A member that nobody can join writes
//     what it wrote before there were others.
//   - Bounds (of settings, of counts) are checked where a command is decided, never in Apply: a later
//     build may bound otherwise and must replay to the same state.
//   - A Table that was handed out never changes: what a change touches is copied first, the rest is
//     shared.
//   - A committed command can be decoded, because Admit let it in. Anything else was written by a newer
//     build, and the machine panics rather than fall behind the other members in silence.
//
// It must not do I/O, and knows neither raft nor actors.
package meta

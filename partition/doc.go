// Package partition owns the replicated log of one partition as a core: Replica.Step takes one input and says
// what must happen. Raft decides what is committed; the core gives offsets, recognises retries, counts what
// readers wait for and feeds a Machine.
//
//	Append → gather → frame sealed → raft ─┬→ Persist → store → Persisted ─┐
//	                                       └→ Send → followers → Received ─┴→ committed → View, Replies, Machine
//	Trim, retention → an entry with the log start → committed → log start, then first index (Spans/Measured) → Persist
//	ChangeRemote → an entry → committed → the list of remote segments, and perhaps the local log start → carried row
//	Fence → an entry with producer and epoch → committed → older epochs are refused, whoever leads
//	the first batch of a transaction → held → Enlist → Enlisted → as any Append; Mark → a marker → committed → last stable offset
//	compaction: Spans → Compact → store → Compacted → carried row; what a leader says of tombstones → an entry → all
//	Erase → an entry with the order → committed → on each replica: Spans → Rewrite → store → Rewritten → carried row
//	a follower that needs older entries ← the log's start with what followed from them, by raft's snapshot
//	ChangeMembers → learners get the log → one joint change → left, and known to a majority → Reply; Dismiss whoever is out
//	nothing to do: a sign of the leader once an election timeout, raft's clock stands
//	restart: Tail + carried rows → Read/Loaded (replay) → raft → campaign or follow
//
// Invariants:
//   - a Reply for acks 1 leaves only in the Step that learned of the own durable write, one for acks all only in the
//     Step that learned of the commit;
//   - readers never see beyond the high watermark, which is the end of the last committed entry;
//   - offsets are dense along the entries, not along their batches; append times and the running largest timestamp never go down;
//   - behind a fence no batch of an older epoch of its producer is ever appended;
//   - a transaction begins here only on the word of its coordinator, with no marker that ends it since that was asked;
//   - every view tells the last stable offset and the aborted transactions of all that lies below its high watermark;
//   - a frame never changes once it was proposed, and is equal on every replica that has not compacted it or erased from it;
//   - the log start never goes back on a replica, nor from one leader to the next; it moves by committed entries alone;
//   - in a tiered log that is the local start: the offsets from the earliest readable one to it are in committed segments;
//   - the first index follows it, never behind the applied entry, and never without snapshots of what the entries did;
//     it waits in front of a record that is to be erased, unless the disk is full;
//   - a pass of compaction goes only over what is committed, applied and durable with all that followed from it, and
//     only a committed mark lets tombstones go: until every replica holds what they hide and readers had their time;
//   - who decides changes by committed entries alone, and never to two replicas; the tail row has the membership of its
//     commit index;
//   - nobody is told that a replica is out before the group can do without its vote, even if all crash now;
//   - a replica that joins has no say before it holds the log, and gets no record whose deletion the group has given up;
//   - a run of compacted entries is what it stands for: raft gets its entries one by one, the last of which keeps the
//     offsets, and readers step over it at once;
//   - a replica that knows of damage in its log does not begin to lead where another can; one that could not replay it
//     never leads, and votes by the log that it has acknowledged;
//   - the order of entries is the order in which appends arrived, also when raft refuses a proposal for a while;
//     batches that wait for a coordinator keep it among those of their producer.
//
// It must not read a clock, do I/O, start a goroutine or take a lock. It is the only importer of raft.
package partition

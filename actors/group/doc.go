// Package group is the shell of the coordinator of one consumer group: it feeds group.Coordinator with what
// members ask, and carries out what that decides.
//
//	Join, Sync, Heartbeat, CommitOffsets → core.Step → Append → leader of the offsets partition → Appended
//	                                                 → core.Step → reply to the asker
//
// An activation lives beside the leader of the group's offsets partition, with that leader's term as its
// epoch. It reads the group's rows first; requests that come earlier wait, up to a limit. When the term is over
// it is told, and ends: whoever waits is refused and asks the next one. Each append names the term, so that the
// log refuses a coordinator that has not heard of it yet. A group that has nobody in it is put to sleep: its
// rows stay.
//
// Package wake begins the groups that have members in each new term, so that members who are gone are
// missed although nobody asks.
//
// Invariants: the core is touched only in Receive; a request is answered exactly once; nothing is answered
// that hangs on the log before the log has it.
//
// It must not decide anything about members, generations or commits, and never block.
package group

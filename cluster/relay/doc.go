// Package relay lets clients that do not route themselves use any member: it is the broker.Port behind the doors of a
// member that has others beside it. Kafka clients route themselves, and need none of it.
//
//	door → Relay.Produce → who leads? → this member's broker
//	                                  → desk on the leader's member → its broker → answer
//
// A question of another member is a message that knows how to put itself to a broker. So one that stays here takes the
// same way, without the journey. Desks are actors: they ask their member's broker and answer when it has. What has several
// parts is split by member, and its answers are put together in the order of the question.
//
// What is refused because somebody else leads, or got lost on the way and may be asked twice, is asked again until its
// deadline. Two things are not. An append, or a publish, is tried once: only who made it knows what has to stay in order, and client and
// tasks try again by themselves. And members of a group hear at once that their coordinator has moved, because they have
// to tell the next one more than the last question.
//
// Invariants: every done runs exactly once; only calls about applications block; nothing is asked of another member that this one
// can tell by itself. A record is copied once on each side.
//
// It must not decide anything, and it keeps nothing: who leads is known to the broker.
package relay

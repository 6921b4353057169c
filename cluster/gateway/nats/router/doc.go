// Package router knows who listens to which plain subjects, on this member and on the others, and brings messages there.
//
//	Conn.Publish, Send ─▶ tree of filters ─▶ every subscription, and one of each queue group ─▶ Outlet
//	                                       ↘ once for each other member that listens ─▶ letter ═▶ Receive ─▶ its Outlets
//
// Members tell each other their interest: each filter and queue group that has subscriptions, everything when a member comes
// and changes afterwards. Interest, messages and notes travel in the same letters, one letter at a time.
//
// Invariants:
//   - A subscription gets a message at most once, and those of one publisher in their order.
//   - The publisher's member chooses who of a queue group gets a message, each subscription in the cluster with equal chance.
//   - A member hears of a subscription before any message that its connection published later: a reply finds its inbox.
//   - What comes from another member goes to subscriptions here, and no further.
//   - What a member has told is forgotten when it goes. What waits for it is bounded: the rest is dropped, and counted.
//   - A connection with a login gets nothing on an inbox but as one of a Circle, and that is of its own member.
//   - No function of a Service but Circle.Has runs inside a call of Sender, so a service may hold its locks while it calls.
//
// It must not store a message, know JetStream, or know how connections and members are reached.
package router

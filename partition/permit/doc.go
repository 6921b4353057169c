// Package permit owns the table of users, rules and quotas, and decides by it who may do what.
//
//	request → Check…, Room → Change → metadata log → Table.With → Table.Allows, Table.User, Table.Limit
//
// Rules mean what they mean to Kafka's StandardAuthorizer. One that denies wins, and without one that allows the answer is no.
// Rules for subjects are Millstream's own: their names are filters of NATS. The name that is asked for may be a filter too. It is
// allowed if one rule allows all of it and none denies a part.
//
// Invariants:
//   - A Table is immutable. A change makes a new one that shares what did not change, so it costs little in a large table.
//   - Deciding takes no lock and allocates nothing.
//   - With refuses nothing: limits are checked where a change is decided, so that a build with other limits replays the same log to
//     the same table.
//   - Lists are sorted: nothing that is told depends on the order of a map.
//
// It must know neither who needs no rule, nor how somebody logs in.
package permit

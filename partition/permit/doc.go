// Package permit owns the table of users, ACLs (rules, in the code) and quotas, and makes authorization decisions from it.
//
//	request → Check…, Room → Change → metadata log → Table.With → Table.Allows, Table.User, Table.Limit
//
// ACLs have the same meaning as in Kafka's StandardAuthorizer: a deny wins, and without an allow the request is denied. ACLs for
// subjects are Millstream's own: their names are NATS subject filters. The requested name may be a filter too. It is allowed if
// one ACL allows all of it and none denies a part.
//
// Invariants:
//   - A Table is immutable. A change makes a new one that shares what did not change, so it costs little in a large table.
//   - Deciding takes no lock and allocates nothing.
//   - With never fails: limits are checked where a change is decided, so that a build with other limits replays the same log to
//     the same table.
//   - Lists are sorted: no result depends on the order of a map.
//
// It must know nothing of super users or of authentication.
package permit

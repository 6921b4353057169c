// Package rest has the routes of HTTP that change something, and those that belong to them: the schema registry's, as Confluent's
// clients know them, SQL's, as ksqlDB's do, and those of connectors, as Kafka Connect's do. The HTTP door serves them; it owns the
// connections and the logins.
//
//	request → its origin → who asks → their right → body, bounded → cluster/registry → JSON
//	request → its origin → who asks → body, bounded → cluster/statements → results, or rows in a framing → outlet
//	request → its origin → who asks → body, bounded → cluster/worker → JSON
//
// Invariants:
//   - A page in a browser changes nothing, unless it came from this door. A query counts as a change: it may declare a topic.
//   - No body is read for who has no login, and the bodies of all requests together are bounded. Webhooks have no login but a
//     secret that their connector checks, and a bound of their own.
//   - A subject is guarded by the rules of its topic. A list leaves out what who asks may not describe.
//   - Every answer is JSON or made of lines of it, and no text of a user stands in a header unescaped.
//   - An answer that goes on ends with its client and with the member, and when its client takes nothing for a while.
//
// It must not decide about schemas, statements or connectors.
package rest

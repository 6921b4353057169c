// Package rest has the routes of HTTP that change something, and those that belong to them: the schema registry's, as Confluent's
// clients know them. The HTTP door serves them; it owns the connections and the logins.
//
//	request → its origin → who asks → their right → body, bounded → cluster/registry → JSON
//
// Invariants:
//   - A page in a browser changes nothing, unless it came from this door.
//   - No body is read for who has no login, and the bodies of all requests together are bounded.
//   - A subject is guarded by the rules of its topic. A list leaves out what who asks may not describe.
//   - Every answer is JSON, and no text of a user stands in a header.
//
// It must not decide about schemas.
package rest

// Package schemas is the Go client of a schema registry: Millstream's, or any other with Confluent's REST API.
//
// Invariants:
//   - An error response is a *schema.Error. Any other error means that no response arrived.
//   - The client caches nothing: the serdes of state/serde cache their lookups.
//   - Credentials are sent only to the given addresses, and never follow a redirect.
//
// The package must not parse schemas, so that it links no schema language.
package schemas

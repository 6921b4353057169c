// Package schemas is the Go client of a schema registry: Millstream's, or any other that has Confluent's routes.
//
// Invariants:
//   - A refusal is a *schema.Error. Any other error says that there was no answer.
//   - It keeps nothing: the serdes of state/serde remember what they have asked.
//   - A login goes to the addresses that were given, and follows no redirection.
//
// It must not read a schema, so it links none of their languages.
package schemas

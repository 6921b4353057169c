// Package messages is the common part of the connectors for messaging systems: server addresses, name templates, payloads, and
// resuming in a log that may have been recreated. Other connectors also use its templates, warnings and helpers for other
// products' settings.
//
// Invariant: text from a record stays within one component of a name, whatever characters it has.
//
// The package must not depend on any particular system, or import its client.
package messages

// Package sqlstate ties the reasons for which a value cannot be read or computed to PostgreSQL's error codes.
//
// Invariant: a reason is a constant. It never quotes the value, which may come from a record.
package sqlstate

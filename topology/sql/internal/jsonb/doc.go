// Package jsonb works on JSON text in the normal form of PostgreSQL's jsonb: members ordered by the length and then the bytes of
// their names, no duplicate names, a space after each comma and colon, and numbers without an exponent.
//
// Invariant: only Normalize validates. All other functions take text in normal form, and the parts that they return are substrings.
//
// The package must not depend on rows or types.
package jsonb

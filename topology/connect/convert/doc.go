// Package convert has the converters that need no schema registry: json, string, bytes, the numeric converters, and auto, which
// detects the encoding.
//
// Invariants:
//   - Under the names of Kafka's classes, the converters read and write the same bytes as those classes.
//   - An error names the setting that would work. It may quote the first bytes of a record, since it is stored with the record.
//   - A converter's schema cache is bounded.
//
// The package must not depend on a schema registry.
package convert

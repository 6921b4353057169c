// Package avro is the schema.Language of Apache Avro. One schema reads another's data by the rules of resolution in its
// specification, but that a decimal may become wider. What Confluent's registry accepts beyond the specification is accepted too.
package avro

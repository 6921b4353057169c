// Package avro is the schema.Language of Apache Avro. One schema reads another's data by the rules of resolution in its
// specification.
package avro

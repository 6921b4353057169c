// Package avro is the schema.Language of Apache Avro. Compatibility follows the specification's rules of schema resolution,
// except that a decimal may become wider. The package also accepts what Confluent's registry accepts beyond the specification.
package avro

// Package data is the data model that connectors, single message transforms (SMTs) and converters share: values are trees with an
// optional schema. Types and logical names are those of Kafka Connect and Debezium.
//
// Invariant: a Schema or a tree is immutable once it has been passed on. So records may share them, and the address of a Schema
// may be a cache key. To change one, make a copy.
//
// The package must not do I/O, or depend on an encoding other than JSON.
package data

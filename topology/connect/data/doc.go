// Package data is what connectors, transforms and converters hand to each other: values as trees, with a schema beside them where
// there is one. Types and logical names are those of Kafka Connect and Debezium.
//
// Invariants: a Schema and a tree never change once they are handed on, so records may share them, and the address of a Schema may
// be the key of a cache. Who wants another makes a copy.
//
// It must not know a format of bytes other than JSON, nor do I/O.
package data

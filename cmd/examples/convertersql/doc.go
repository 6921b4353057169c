// Command convertersql converts a JSON topic to an Avro topic, with the statements in converter.sql. A server runs the same file
// with `millstream sql -f converter.sql`.
//
//	orders (JSON) → orders_avro (Avro, its schema in the registry)
package main

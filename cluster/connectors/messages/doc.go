// Package messages is what the connectors of systems that carry bytes have in common: the server's address, names made of records,
// payloads, and where a source goes on in a log that may have been made again. Other connectors make their names with it too,
// keep their warnings, and read the settings of other products.
//
// Invariant: what a record says stays one part of a name, whatever it has in it.
//
// It must not know any one system, nor import its client.
package messages

// Peers measures Millstream beside Apache Kafka, Kafka Streams, JetStream, Redis and kfake: one command,
// `go run .` in this folder, starts and drives all of them and prints what came of it, with the ratios.
//
//	trial (how to drive) × server (what to start, by which door) → a fresh process and directory
//	  → drive (the same for all) → a JSON line → medians, ratios and what they have to be
//
// It is a module of its own, so that nobody who uses Millstream gets the libraries of its peers. The
// servers in Go are this program itself in another role; redis-server comes from the path, and Kafka from
// $FOREIGN_CLIENTS. What is missing is left out, with the reason. Kafka alone is not started anew for each turn:
// it is kept warm, and its topics are new. The set replicated has three processes of Millstream beside three of Kafka.
//
// Invariants: each subject is named with the durability that it has when it acknowledges; who begins
// changes with every repetition; what was acknowledged is read back, and a run that lost some of it is
// marked INVALID; an interrupt leaves no process and no file.
//
// README.md tells how to read the output.
package main

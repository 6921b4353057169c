// Package harness builds the real binary and runs it as a child process: what a member does when it is killed
// can only be seen from outside.
//
//	Binary → StartServer → Kafka() … Kill() → StartServer on the same directory → compare
//
// Its core needs no test, and the benchmarks use it alone. Binary, Server and Cluster add cleanups and time limits to it.
//
//	Build → Start(NodeCommand) → Process … Kill or Stop        NewNodes → Start → Processes … Kill
//
// Keys has the certificates, passwords and tokens for members that ask who is there.
//
// Invariants: every process listens on loopback, ends with its test or its owner, and is ended by its id.
//
// It is for tests and benchmarks only.
package harness

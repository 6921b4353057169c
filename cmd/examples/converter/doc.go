// Command converter turns logins from JSON into Avro, and is scaled from one process to two and back while they come.
//
//	converter-json (4 partitions) → 4 tasks, shared by the processes → converter-avro
//
// The program starts itself as a worker, twice. A worker is host.Run and nothing else: the two know only the address of the
// server. Each writes its name into what it converts, which shows where the tasks are. In the end every login has been converted
// once, and in order.
//
//	go run ./cmd/examples/converter -address localhost:9092
//
// With -kill the second worker is killed instead of stopped. Its tasks then move when its session is over, some seconds later.
package main

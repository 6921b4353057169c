// Command converter converts login events from JSON to Avro, and scales from one process to two and back while events keep
// arriving.
//
//	converter-json (4 partitions) → 4 tasks, shared by the processes → converter-avro
//
// The program starts itself twice as a worker. A worker only calls host.Run, and knows nothing but the server's address. Each
// worker writes its name into the records that it converts, which shows where the tasks run. At the end, every login has been
// converted exactly once, and in order.
//
//	go run ./cmd/examples/converter -address localhost:9092
//
// With -kill the second worker is killed instead of stopped. Its tasks then move when its group session times out, some seconds
// later.
package main

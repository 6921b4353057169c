// Command evolution moves a producer to version 2 of its schema while a consumer of version 1 runs.
//
//	producer, version 1 ─┐                ┌─ consumer, version 1: never sees the new field
//	producer, version 2 ─┼→ orders (Avro) ┴─ consumer, version 2: gets its default in old records
//	producer, version 3 ─╳ rejected by the registry before it has written a record
package main

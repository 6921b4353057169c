// Package connect is the interface of connectors: what a plugin is, and what its tasks get from the member that runs them.
//
//	Source.Read → transforms → converters → topics → converters → transforms → Sink.Write
//
// A plugin is a value. A program links those that it names in its configuration, and no others.
//
// Invariants:
//   - One goroutine calls the methods of a Source or a Sink, one at a time. Each call ends soon after its context.
//   - After an error that is no refusal of records, a Source or a Sink is closed and a new one begins where the durable position is. So
//     a plugin neither tries again nor connects again by itself.
//   - A plugin reaches the network, files and programs through its Task only.
//   - No error, log line or record shows the value of a secret setting, and no error or log line of a plugin shows a
//     record's data.
//
// It must not know a member, nor any system that is connected to.
package connect

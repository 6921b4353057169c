// Package connect is the API for connectors. It defines plugins, single message transforms (SMTs) and converters, and what a task
// gets from the node that runs it.
//
//	Source.Read → transforms → converters → topics → converters → transforms → Sink.Write
//
// A plugin is a value. A program links only the plugins that its configuration names.
//
// Invariants:
//   - One goroutine at a time calls the methods of a Source or a Sink. Each call returns soon after its context ends.
//   - After any error other than rejected records, the Source or Sink is closed, and a new task attempt starts at the committed
//     offsets. So a plugin does not retry or reconnect by itself.
//   - A plugin reaches the network, files and programs only through its Task.
//   - No error, log line or record reveals a secret setting. No error or log line of a plugin reveals a record's data.
//
// The package must not depend on a node or on any external system.
package connect

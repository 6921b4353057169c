// Package runner runs one attempt of one task of a connector.
//
//	source: Read → transforms (SMTs) → converters → batch set ⇒ writer: topics → offset row ⇒ Acked
//	sink:   fetch → converters → transforms (SMTs) → Write → dead letters → commit
//
// A source has two goroutines: one calls the plugin and fills the next batch set while the other writes the previous one. Between
// two sets no write is in flight, and that is when an offset row, a record of the offsets topic, is written.
// docs/design/connect-positions.md has the reasons and the stored formats.
//
// Invariants:
//   - A source offset is acknowledged to the plugin only when its row is durable, and a fenced attempt writes no row.
//   - An exactly-once source writes to a topic only after a row has recorded that topic's end offsets.
//   - A sink commits past a record only when the record is durable in the external system, filtered, or a durable dead letter.
//   - Run returns when the plugin is closed and Run's own goroutines have ended. A plugin's panic becomes the error of Run.
//
// It must not place tasks, read settings, know a particular plugin, or start another attempt: its caller does.
package runner

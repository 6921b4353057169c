// Package runner runs one life of one task of a connector.
//
//	source: Read → transforms → converters → load ⇒ writer: topics → row of positions ⇒ Acked
//	sink:   fetch → converters → transforms → Write → dead letters → commit
//
// A source has two goroutines: one calls the plugin and fills the next load while the other writes the one before. Between two loads
// nothing is under way, and that is when a row is written. docs/design/connect-positions.md has the reasons and the stored forms.
//
// Invariants:
//   - A source hears of a position only when a row that has it is durable, and a life that is fenced writes no row.
//   - No record of a source that is exactly once goes to a topic of which no row says where it ended before.
//   - A sink's commit passes a record only when that is durable over there, filtered, or a durable dead letter.
//   - Run returns when the plugin is closed and its own goroutines have ended. A panic of a plugin is its error.
//
// It must not place tasks, read settings, know a plugin, or begin another life: whoever calls it does.
package runner

// Package window says which time windows a record belongs to, when they are over, and under which row keys
// their results are kept. It is arithmetic and bytes; the operators of package topology do the rest.
//
//	event time → Windows.First, then every Next → starts → AppendKey(start, key) → row key
//
// A row key is the start of the window in front of the key, so that rows stand in the order of their windows:
// those that are over, and those that have expired, are one range from the beginning of the store.
//
// Sliding windows have such rows too, and Steps says for each key which there are. Sessions have row keys of their own, with
// the key in front. What stands at Mark and behind it is the operator's.
//
// Invariants, but for sessions:
//   - A window is [start, end) in whole milliseconds; starts are not negative, as in Kafka Streams, and multiples of
//     the advance, or the beginnings of days, weeks or months in a time zone.
//   - Only the start is stored. The end follows from it: start + size, or where the next day, week or month begins.
//   - A window is over when stream time ≥ end + grace. Its row lives at least that long.
//   - Row keys of one window stand together, in the order of their keys.
//
// It must not know types, serdes, stores or clocks.
package window

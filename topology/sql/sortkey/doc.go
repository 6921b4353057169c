// Package sortkey encodes values as bytes that sort as the values do, for the keys of stores, sorts and hash tables.
//
// Invariants:
//   - For values of one type and one Order, bytes.Compare of the keys equals row.Compare of the values. So equal values have equal
//     keys: 0 and -0, all NaNs, 1.0 and 1.00, '1 day' and '24 hours'. For that reason a key cannot be decoded.
//   - The keys of several columns can be concatenated. No key is a prefix of another, except that a time with microseconds continues
//     that of a whole millisecond with 0xff. So nothing that follows a key may start with that byte.
//   - Keys are stored. The encoding never changes.
package sortkey

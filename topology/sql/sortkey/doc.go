// Package sortkey encodes values as bytes that sort as the values do, for the keys of stores, sorts and hash tables.
//
// Invariants:
//   - For values of one type and one Order, bytes.Compare of the keys equals row.Compare of the values. So equal values have equal
//     keys: 0 and -0, all NaNs, 1.0 and 1.00, '1 day' and '24 hours'. For that reason a key cannot be decoded.
//   - No key is a prefix of another, so the keys of several columns can be concatenated.
//   - Keys are stored. The encoding never changes.
package sortkey

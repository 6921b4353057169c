package jsonscan

import (
	"math/bits"
	"unicode/utf8"
)

// PlainBytes returns the length of the longest prefix of s that is ASCII and stands for itself in a string.
func PlainBytes(s string) int {
	rest := s
	for ; len(rest) > 8; rest = rest[8:] {
		w := wordOf(rest)
		if found := (markSpecial(w) | w) & highBits; found != 0 {
			return len(s) - len(rest) + bits.TrailingZeros64(found)/8
		}
	}
	i := len(s) - len(rest)
	for i < len(s) && s[i] < utf8.RuneSelf && !special[s[i]] {
		i++
	}
	return i
}

// PlainInteger parses the number at the start of s, if that has only up to 18 digits and no sign. Otherwise size is 0.
func PlainInteger(s string) (n int64, size int) {
	for ; size < len(s) && s[size]-'0' <= 9; size++ {
		n = n*10 + int64(s[size]-'0')
	}
	if size > 18 || size > 1 && s[0] == '0' || size < len(s) && (s[size] == '.' || s[size]|0x20 == 'e') {
		return 0, 0
	}
	return n, size
}

package nats

import (
	"crypto/sha256"
	"encoding/hex"
	"unicode/utf8"
)

// ShortBytes is the longest name that Shorten leaves as it is.
const ShortBytes = 2048

// Shorten replaces the end of a name longer than ShortBytes by a digest of the whole name, in place. The name stays distinct from
// all others, but wildcards do not see the replaced tokens. A ValidSubject stays valid.
func Shorten(name []byte) []byte {
	if len(name) <= ShortBytes {
		return name
	}
	sum := sha256.Sum256(name)
	kept := ShortBytes - 2*len(sum)
	letter := kept // start of the character that is cut, so that no part of it remains
	for letter > kept-utf8.UTFMax+1 && !utf8.RuneStart(name[letter]) {
		letter--
	}
	copy(name[letter:kept], "___")
	return hex.AppendEncode(name[:kept], sum[:])
}

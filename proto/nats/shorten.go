package nats

import (
	"crypto/sha256"
	"encoding/hex"
	"unicode/utf8"
)

// ShortBytes is the longest name that Shorten leaves as it is.
const ShortBytes = 2048

// Shorten replaces the end of a longer name than ShortBytes by a digest of the whole, in place: it still is told from all others,
// but wildcards do not see the tokens there. A ValidSubject stays one.
func Shorten(name []byte) []byte {
	if len(name) <= ShortBytes {
		return name
	}
	sum := sha256.Sum256(name)
	kept := ShortBytes - 2*len(sum)
	letter := kept // where that begins which is cut: no half of it stays
	for letter > kept-utf8.UTFMax+1 && !utf8.RuneStart(name[letter]) {
		letter--
	}
	copy(name[letter:kept], "___")
	return hex.AppendEncode(name[:kept], sum[:])
}

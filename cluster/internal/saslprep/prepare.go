package saslprep

import (
	"github.com/xdg-go/stringprep"
	"golang.org/x/text/unicode/norm"
)

// libpqMappings are applied before the library's, which differ for these two characters.
var libpqMappings = stringprep.Mapping{
	0x200B: {' '}, // the zero width space is in both tables of RFC 4013, and libpq takes it for a space
	0x1806: {},    // the library's table B.1 lacks the Mongolian todo soft hyphen
}

// libpq is SASLprep without its normalization, because libpq looks for prohibited characters before it normalizes.
var libpq = stringprep.Profile{
	Mappings:  append([]stringprep.Mapping{libpqMappings}, stringprep.SASLprep.Mappings...),
	Prohibits: stringprep.SASLprep.Prohibits,
	CheckBiDi: true,
}

// prepare returns what libpq derives its keys from. That is the password itself if it is not UTF-8, or SASLprep prohibits it.
func prepare(password string) string {
	mapped, err := libpq.Prepare(password) // invalid UTF-8 reads as U+FFFD, which is prohibited
	if err != nil || mapped == "" {
		return password
	}
	return norm.NFKC.String(mapped)
}

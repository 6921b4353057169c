package format

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Show formats a key or a value of any format on one line that is safe for a terminal. Text is unchanged, except for escapes of
// unprintable characters; mostly binary data is hexadecimal. A schema ID is named. Nil is "null".
func Show(b []byte) string {
	if b == nil {
		return "null"
	}
	if hasSchema(b) && binary.BigEndian.Uint32(b[1:]) != 0 && (len(b) != 8 || b[2] == 0 && b[5] != 0) { // else a BIGINT, more likely
		return fmt.Sprintf("(schema %d) %s", binary.BigEndian.Uint32(b[1:]), showPayload(b[5:]))
	}
	return showPayload(b)
}

func showPayload(b []byte) string {
	var compact bytes.Buffer
	if bytes.ContainsAny(b, "\r\n") && json.Compact(&compact, b) == nil {
		b = compact.Bytes()
	}
	var text strings.Builder
	binaries := 0
	for rest := b; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		switch {
		case r == utf8.RuneError && size == 1, r < ' ' && !unicode.IsSpace(r):
			binaries++
			fmt.Fprintf(&text, `\x%02x`, rest[0])
		case unicode.IsGraphic(r):
			text.WriteRune(r)
		default:
			text.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
		rest = rest[size:]
	}
	if binaries > len(b)/2 {
		return fmt.Sprintf("0x%x", b)
	}
	return text.String()
}

package file

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/millstream-io/millstream/proto/bom"
)

// encoding decodes bytes to UTF-8 such that a length in the text can be mapped back to the file. The zero value is UTF-8.
type encoding struct {
	order binary.ByteOrder // of UTF-16
	table *charmap.Charmap // of a single-byte encoding
}

var encodings = map[string]encoding{
	"auto": {}, "utf-8": {}, "utf-16le": {order: binary.LittleEndian}, "utf-16be": {order: binary.BigEndian},
	"windows-1250": {table: charmap.Windows1250}, "windows-1251": {table: charmap.Windows1251}, "windows-1252": {table: charmap.Windows1252},
	"iso-8859-1": {table: charmap.ISO8859_1}, "iso-8859-15": {table: charmap.ISO8859_15}, "macintosh": {table: charmap.Macintosh},
}

func encodingNames() []string { return slices.Sorted(maps.Keys(encodings)) }

// encodingOf lets a byte order mark override the setting, and returns the mark's length. It is not called for UTF-32.
func encodingOf(name string, head []byte) (e encoding, mark int) {
	if m, ok := bom.Of(head); ok {
		return encoding{order: m.Order}, len(m.Bytes)
	}
	if name == "auto" && len(head) >= 4 {
		switch {
		case head[0] != 0 && head[1] == 0 && head[2] != 0 && head[3] == 0:
			name = "utf-16le"
		case head[0] == 0 && head[1] != 0 && head[2] == 0 && head[3] != 0:
			name = "utf-16be"
		}
	}
	return encodings[name], 0
}

func (e encoding) decode(raw []byte) string {
	switch {
	case e.order != nil:
		units := make([]uint16, len(raw)/2)
		for i := range units {
			units[i] = e.order.Uint16(raw[2*i:])
		}
		return string(utf16.Decode(units))
	case e.table != nil:
		var text strings.Builder
		for _, b := range raw {
			text.WriteRune(e.table.DecodeByte(b))
		}
		return text.String()
	}
	return string(raw)
}

// width is how many bytes of the file a part of decoded text stands for.
func (e encoding) width(text string) (n int64) {
	switch {
	case e.order != nil:
		for _, r := range text {
			n += 2 * int64(utf16.RuneLen(r))
		}
		return n
	case e.table != nil:
		return int64(utf8.RuneCountInString(text))
	}
	return int64(len(text))
}

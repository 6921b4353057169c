package bom

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// The names of the encodings that have a mark.
const (
	UTF8  = "UTF-8"
	UTF16 = "UTF-16"
	UTF32 = "UTF-32"
)

// Mark is a byte-order mark. Order and Encoding are nil for UTF-8.
type Mark struct {
	Bytes    string
	Name     string
	Order    binary.ByteOrder
	Encoding encoding.Encoding // of what follows the mark
}

// marks lists the longer mark first if one is a prefix of another.
var marks = []Mark{
	{"\xef\xbb\xbf", UTF8, nil, nil},
	{"\xff\xfe\x00\x00", UTF32, binary.LittleEndian, utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{"\x00\x00\xfe\xff", UTF32, binary.BigEndian, utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{"\xff\xfe", UTF16, binary.LittleEndian, unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	{"\xfe\xff", UTF16, binary.BigEndian, unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
}

// Of returns the mark that head begins with, if there is one.
func Of(head []byte) (Mark, bool) {
	for _, m := range marks {
		if bytes.HasPrefix(head, []byte(m.Bytes)) {
			return m, true
		}
	}
	return Mark{}, false
}

// Undecided reports whether more bytes after head could change the result of Of.
func Undecided(head []byte) bool {
	return slices.ContainsFunc(marks, func(m Mark) bool { return len(m.Bytes) > len(head) && strings.HasPrefix(m.Bytes, string(head)) })
}

package copyformat

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// charset is an encoding with one byte for each character, and ASCII in its lower half. So lines and fields can be found before or
// after the conversion.
type charset struct {
	name  string
	runes [256]rune // utf8.RuneError: the byte is no character
	bytes map[rune]byte
}

// charmaps has PostgreSQL's names, without their punctuation.
var charmaps = map[string]*charmap.Charmap{
	"LATIN1": charmap.ISO8859_1, "LATIN2": charmap.ISO8859_2, "LATIN3": charmap.ISO8859_3, "LATIN4": charmap.ISO8859_4,
	"LATIN5": charmap.ISO8859_9, "LATIN6": charmap.ISO8859_10, "LATIN7": charmap.ISO8859_13, "LATIN8": charmap.ISO8859_14,
	"LATIN9": charmap.ISO8859_15, "LATIN10": charmap.ISO8859_16,

	"ISO88591": charmap.ISO8859_1, "ISO88592": charmap.ISO8859_2, "ISO88593": charmap.ISO8859_3, "ISO88594": charmap.ISO8859_4,
	"ISO88595": charmap.ISO8859_5, "ISO88596": charmap.ISO8859_6, "ISO88597": charmap.ISO8859_7, "ISO88598": charmap.ISO8859_8,
	"ISO88599": charmap.ISO8859_9, "ISO885910": charmap.ISO8859_10, "ISO885913": charmap.ISO8859_13, "ISO885914": charmap.ISO8859_14,
	"ISO885915": charmap.ISO8859_15, "ISO885916": charmap.ISO8859_16,

	"WIN866": charmap.CodePage866, "WIN874": charmap.Windows874, "WIN1250": charmap.Windows1250, "WIN1251": charmap.Windows1251,
	"WIN1252": charmap.Windows1252, "WIN1253": charmap.Windows1253, "WIN1254": charmap.Windows1254, "WIN1255": charmap.Windows1255,
	"WIN1256": charmap.Windows1256, "WIN1257": charmap.Windows1257, "WIN1258": charmap.Windows1258, "KOI8R": charmap.KOI8R,
}

// unsupportedEncodings are PostgreSQL's others. For them, golang.org/x/text has the tables of web browsers, which give other characters.
var unsupportedEncodings = strings.Fields(`BIG5 EUCCN EUCJP EUCJIS2004 EUCKR EUCTW GB18030 GBK JOHAB KOI8U MULEINTERNAL SHIFTJIS
	SHIFTJIS2004 SJIS UHC WIN932 WIN936 WIN949 WIN950`)

var spellings = strings.NewReplacer("-", "", "_", "", " ", "", "WINDOWS", "WIN")

// findCharset returns nil for UTF-8.
func findCharset(name string) (*charset, *Error) {
	const remedy = "COPY takes UTF8, LATIN1, WIN1252 and most others with one byte for a character; iconv converts a file to UTF-8"
	key := spellings.Replace(strings.ToUpper(name))
	table := charmaps[key]
	switch {
	case key == "UTF8", key == "UNICODE", key == "SQLASCII": // SQL_ASCII asks for no conversion
		return nil, nil
	case slices.Contains(unsupportedEncodings, key):
		return nil, errorf(featureNotSupported, "the encoding %.100s is not supported", name).hint(remedy)
	case table == nil:
		return nil, errorf(invalidParameterValue, "there is no encoding %.100q", name).hint(remedy)
	}
	c := &charset{name: key, bytes: map[rune]byte{}}
	for b := range 256 {
		r := table.DecodeByte(byte(b))
		switch {
		case b < 0xa0 && strings.HasPrefix(table.String(), "ISO"): // the tables leave out the control characters
			r = rune(b)
		case b == 0xca && table == charmap.Windows1255: // a later addition, which PostgreSQL lacks
			r = utf8.RuneError
		}
		if c.runes[b] = r; r != utf8.RuneError {
			c.bytes[r] = byte(b)
		}
	}
	return c, nil
}

// appendDecoded appends text as UTF-8.
func (c *charset) appendDecoded(dst, text []byte) ([]byte, *Error) {
	for _, b := range text {
		if c.runes[b] == utf8.RuneError {
			return dst, errorf(untranslatableCharacter, "the byte 0x%02x is no character of %s", b, c.name).
				hint("name the file's real encoding in the option ENCODING")
		}
		dst = utf8.AppendRune(dst, c.runes[b])
	}
	return dst, nil
}

// encode converts UTF-8 in place, and returns the new length.
func (c *charset) encode(text []byte) (length int, err *Error) {
	for rest := text; len(rest) > 0; length++ {
		r, size := utf8.DecodeRune(rest)
		b, ok := byte(r), r < utf8.RuneSelf
		if !ok {
			b, ok = c.bytes[r]
		}
		if !ok {
			return 0, errorf(untranslatableCharacter, "%s does not have the character %#U", c.name, r).hint("leave ENCODING out to get UTF-8")
		}
		text[length], rest = b, rest[size:]
	}
	return length, nil
}

// checkText fails unless text is UTF-8 without a zero byte.
func checkText(text []byte) *Error {
	if bytes.IndexByte(text, 0) >= 0 {
		return errorf(characterNotInRepertoire, "text cannot contain the byte 0x00").
			hint("if the file is UTF-16, save it as UTF-8; otherwise remove these bytes")
	}
	if utf8.Valid(text) {
		return nil
	}
	for {
		r, size := utf8.DecodeRune(text)
		if r == utf8.RuneError && size == 1 {
			return errorf(characterNotInRepertoire, "the byte 0x%02x is not valid in UTF-8", text[0]).
				hint("name the file's encoding, as in ENCODING 'WIN1252', or save it as UTF-8")
		}
		text = text[size:]
	}
}

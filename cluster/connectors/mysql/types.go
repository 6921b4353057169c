package mysql

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"net/netip"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// column holds what both the log and the catalog know about a column.
type column struct {
	name string
	// kind is the catalog's name of the type, except "text" for all character types and "bytes" for all other opaque types.
	kind               string
	unsigned           bool
	precision, scale   int // precision is the bits of a bit field too
	digits, length     int // fractional digits of a second; length of text
	charset, collation string
	json               bool     // MariaDB's: text that is checked to be JSON
	twoDigits          bool     // MariaDB's YEAR(2), which stores four digits and shows two
	width              int      // in the log, which leaves out zeros at the end of fixed bytes
	labels             []string // in the log, which has numbers for enum and set
}

var encodings = map[string]encoding.Encoding{
	"latin2": charmap.ISO8859_2, "latin5": charmap.ISO8859_9, "latin7": charmap.ISO8859_13, "greek": charmap.ISO8859_7,
	"hebrew": charmap.ISO8859_8, "cp1250": charmap.Windows1250, "cp1251": charmap.Windows1251, "cp1256": charmap.Windows1256,
	"cp1257": charmap.Windows1257, "cp850": charmap.CodePage850, "cp852": charmap.CodePage852, "cp866": charmap.CodePage866,
	"koi8r": charmap.KOI8R, "koi8u": charmap.KOI8U, "macroman": charmap.Macintosh, "tis620": charmap.Windows874,
	"sjis": japanese.ShiftJIS, "cp932": japanese.ShiftJIS, "ujis": japanese.EUCJP, "eucjpms": japanese.EUCJP, "euckr": korean.EUCKR,
	"gb2312": simplifiedchinese.GBK, "gbk": simplifiedchinese.GBK, "gb18030": simplifiedchinese.GB18030, "big5": traditionalchinese.Big5,
	"ucs2": unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), "utf16": unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
	"utf16le": unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), "utf32": utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM),
}

// decoder returns the conversion of a character set to UTF-8, or nil if the set is unknown.
func decoder(charset string) func([]byte) string {
	switch e := encodings[charset]; {
	case strings.HasPrefix(charset, "utf8"), charset == "ascii":
		return func(b []byte) string { return strings.ToValidUTF8(string(b), string(utf8.RuneError)) }
	case charset == "latin1":
		return latin1
	case e != nil:
		return func(b []byte) string {
			text, _ := e.NewDecoder().Bytes(b) // these replace what they cannot read
			return string(text)
		}
	}
	return nil
}

// latin1 decodes Windows code page 1252, whose five undefined bytes map to themselves.
func latin1(b []byte) string {
	text := make([]byte, 0, len(b))
	for _, c := range b {
		r := charmap.Windows1252.DecodeByte(c)
		if r == utf8.RuneError {
			r = rune(c)
		}
		text = utf8.AppendRune(text, r)
	}
	return string(text)
}

func (c column) captured() capture.Column {
	captured, ok := c.number()
	if !ok {
		captured = c.other()
	}
	captured.Name, captured.Digits, captured.Length = c.name, c.digits, c.length
	captured.Numeric = c.kind == "decimal"
	captured.Type = change.ColumnType{MySQL: true, Name: c.kind, Labels: c.labels, Collation: c.collation}
	if c.twoDigits {
		captured.Type.Name = "year(2)"
	}
	return captured
}

// number returns a column of the smallest type that holds all values.
func (c column) number() (capture.Column, bool) {
	switch kind := c.kind; {
	case kind == "tinyint", kind == "smallint" && !c.unsigned:
		return capture.Integer[int16](data.TypeInt16), true
	case kind == "smallint", kind == "mediumint", kind == "year", kind == "int" && !c.unsigned:
		return capture.Integer[int32](data.TypeInt32), true
	case kind == "int", kind == "bigint" && !c.unsigned:
		return capture.Integer[int64](data.TypeInt64), true
	case kind == "bigint":
		return capture.Decimal(20, 0), true
	case kind == "decimal":
		return capture.Decimal(c.precision, c.scale), true
	case kind == "float":
		return capture.Float[float32](data.TypeFloat32, 32), true
	case kind == "double":
		return capture.Float[float64](data.TypeFloat64, 64), true
	}
	return capture.Column{}, false
}

func (c column) other() capture.Column {
	switch c.kind {
	case "bit":
		return bits(c.precision)
	case "date", "datetime", "timestamp":
		return moment(c.kind)
	case "time":
		return capture.Typed(data.TypeInt64, data.NameMicroTime, func(text []byte) (any, error) {
			if micros, ok := capture.Clock(text); ok {
				return micros, nil
			}
			return nil, capture.ErrIllegible
		})
	case "enum", "set":
		return capture.Text("")
	case "json":
		return capture.Typed(data.TypeString, data.NameJSON, compactJSON)
	case "uuid":
		return capture.Typed(data.TypeString, data.NameUUID, formatUUID)
	case "inet4", "inet6":
		return capture.Typed(data.TypeString, "", func(b []byte) (any, error) {
			if address, ok := netip.AddrFromSlice(b); ok {
				return address.String(), nil
			}
			return nil, capture.ErrIllegible
		})
	case "text":
		logical := ""
		if c.json {
			logical = data.NameJSON
		}
		if decode := decoder(c.charset); decode != nil {
			return capture.Typed(data.TypeString, logical, func(b []byte) (any, error) { return decode(b), nil })
		}
	}
	return capture.Typed(data.TypeBytes, "", func(b []byte) (any, error) { return bytes.Clone(b), nil })
}

func bits(n int) capture.Column {
	if n == 1 {
		return capture.Typed(data.TypeBoolean, "", func(text []byte) (any, error) { return string(text) == "1", nil })
	}
	return capture.Typed(data.TypeBytes, "", func(text []byte) (any, error) {
		v, err := strconv.ParseUint(string(text), 10, 64)
		if err != nil || n > 64 {
			return nil, capture.ErrIllegible
		}
		return binary.BigEndian.AppendUint64(nil, v)[8-(n+7)/8:], nil
	})
}

// moment returns a capture.Special for a day that does not exist, such as 0000-00-00.
func moment(kind string) capture.Column {
	parse := func(text []byte) (any, error) {
		t, ok := capture.Moment(text, false)
		switch {
		case !ok:
			return capture.Special{Text: string(text), Null: true}, nil
		case kind == "date":
			return capture.Days(t), nil
		case kind == "datetime":
			return t.UnixMicro(), nil
		}
		return capture.Zoned(t), nil
	}
	switch kind {
	case "date":
		return capture.Typed(data.TypeInt32, data.NameDays, parse)
	case "datetime":
		return capture.Typed(data.TypeInt64, data.NameMicroTimestamp, parse)
	}
	return capture.Typed(data.TypeString, data.NameZonedTimestamp, parse)
}

// compactJSON removes the spaces that the server writes and the library does not. The server uses an empty document for null.
func compactJSON(text []byte) (any, error) {
	if len(text) == 0 {
		return "null", nil
	}
	var compact bytes.Buffer
	if json.Compact(&compact, text) != nil {
		return nil, capture.ErrIllegible
	}
	return compact.String(), nil
}

func formatUUID(b []byte) (any, error) {
	if len(b) != 16 {
		return nil, capture.ErrIllegible
	}
	h := hex.EncodeToString(b)
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:], nil
}

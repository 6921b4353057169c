package pgtext

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const whiteSpace = " \t\n\r\v\f"

// Append appends the text of v, or nothing for NULL.
func Append(dst []byte, t row.Type, v row.Value, zone *time.Location) []byte {
	if !v.Set {
		return dst
	}
	switch t.Kind {
	case row.Varchar:
		return append(dst, t.Rules.Printed(v.Text)...)
	case row.Interval:
		t.Rules = nil // only records have ISO 8601
	case row.Boolean:
		return append(dst, "ft"[v.Num&1])
	case row.Double:
		return appendFloat(dst, v.Float(), t.Postgres == "float4")
	case row.Bytes:
		return hex.AppendEncode(append(dst, `\x`...), []byte(v.Text))
	case row.Time:
		return calendar.AppendClock(dst, v.Micros())
	case row.Timestamp:
		return appendTimestamp(dst, t, v, zone, false)
	case row.Array:
		return appendArray(dst, t, v, zone)
	case row.Map, row.Struct:
		if t.Postgres == "record" && nesting(t) <= maxRecordNesting {
			return appendRecord(dst, t, v, zone)
		}
		return append(dst, JSON(t, v, zone)...)
	}
	return row.AppendText(dst, t, v)
}

func appendFloat(dst []byte, f float64, single bool) []byte {
	width, low, high := 64, 1e-4, 1e15
	if single {
		f, width, low, high = float64(float32(f)), 32, float64(float32(1e-4)), 1e6
	}
	switch size := math.Abs(f); {
	case math.IsNaN(f) || math.IsInf(f, 0):
		return row.AppendText(dst, row.Of(row.Double), row.FromFloat(f))
	case size >= high:
		text := strconv.FormatFloat(f, 'e', -1, width)
		for places := max(strings.IndexByte(strings.TrimPrefix(text, "-"), 'e')-1, 1); isHalfway(text, f, single); places++ {
			text = strconv.FormatFloat(f, 'e', places, width)
		}
		return append(dst, text...)
	case size != 0 && size < low:
		return strconv.AppendFloat(dst, f, 'e', -1, width)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, width)
}

// isHalfway reports whether text is exactly between f and its neighbour. PostgreSQL then writes more digits, unlike Go.
func isHalfway(text string, f float64, single bool) bool {
	mirrored, _ := new(big.Rat).SetString(text)
	g, exact := mirrored.Sub(mirrored.Add(mirrored, mirrored), new(big.Rat).SetFloat64(f)).Float64()
	return exact && g != f && (!single || float64(float32(g)) == g)
}

func appendTimestamp(dst []byte, t row.Type, v row.Value, zone *time.Location, iso bool) []byte {
	if row.IsInfinite(t.Kind, v) {
		return row.AppendText(dst, t, v)
	}
	at := time.UnixMilli(v.Int()).Add(time.Duration(v.SubMillis()) * time.Microsecond)
	layout := "2006-01-02 15:04:05.999999"
	if iso {
		layout = "2006-01-02T15:04:05.999999"
	}
	if t.Postgres == "timestamp" {
		return at.UTC().AppendFormat(dst, layout)
	}
	offsetLayout := "-07"
	if offset := calendar.OffsetMs(v.Int(), zone); offset%calendar.MinuteMs != 0 {
		offsetLayout = "-07:00:00"
	} else if iso || offset%calendar.HourMs != 0 {
		offsetLayout = "-07:00"
	}
	local := at.In(cmp.Or(zone, time.UTC))
	return local.AppendFormat(local.AppendFormat(dst, layout), offsetLayout)
}

var (
	elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
	fieldEscapes   = strings.NewReplacer(`\`, `\\`, `"`, `""`)
)

// quoteFrom puts dst[from:] in quotes.
func quoteFrom(dst []byte, from int, escapes *strings.Replacer) []byte {
	text := escapes.Replace(string(dst[from:]))
	return append(append(append(dst[:from], '"'), text...), '"')
}

func appendArray(dst []byte, t row.Type, v row.Value, zone *time.Location) []byte {
	opening, separator, closing := "{", ",", "}"
	if IsVector(t) {
		opening, separator, closing = "", " ", ""
	}
	dst = append(dst, opening...)
	for element, rest, ok := row.Next(v.Text); ok; element, rest, ok = row.Next(rest) {
		from := len(dst)
		dst = Append(dst, *t.Element, element, zone)
		switch text := dst[from:]; {
		case !element.Set:
			dst = append(dst, "NULL"...)
		case t.Element.Kind == row.Array && !IsVector(*t.Element):
		case len(text) == 0 || bytes.ContainsAny(text, `{},"\`+whiteSpace) || bytes.EqualFold(text, []byte("null")):
			dst = quoteFrom(dst, from, elementEscapes)
		}
		if rest != "" {
			dst = append(dst, separator...)
		}
	}
	return append(dst, closing...)
}

// maxRecordNesting bounds the growth of a record's text, in which each level doubles the quotes. Deeper records are written as JSON.
const maxRecordNesting = 4

func nesting(t row.Type) (levels int) {
	if t.Element != nil {
		return 1 + nesting(*t.Element)
	}
	for _, f := range t.Fields {
		levels = max(levels, 1+nesting(f.Type))
	}
	return levels
}

func appendRecord(dst []byte, t row.Type, v row.Value, zone *time.Location) []byte {
	dst = append(dst, '(')
	for i, field := range v.Parts() {
		if i > 0 {
			dst = append(dst, ',')
		}
		from := len(dst)
		if dst = Append(dst, t.Part(i), field, zone); field.Set && (len(dst) == from || bytes.ContainsAny(dst[from:], `(),"\`+whiteSpace)) {
			dst = quoteFrom(dst, from, fieldEscapes)
		}
	}
	return append(dst, ')')
}

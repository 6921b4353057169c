package row

import (
	"math"
	"strconv"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
)

// AppendJSON appends a value as the APIs return it: dates and times as ISO text, BYTES as base64, a DECIMAL as a number. The
// result is always valid JSON: NaN and the infinities are strings.
func AppendJSON(dst []byte, t Type, v Value) []byte { return appendJSON(dst, &t, v, false) }

// AppendRecordJSON is AppendJSON for a record of a topic, where a DATE is days and a TIME or TIMESTAMP milliseconds, as in ksqlDB.
func AppendRecordJSON(dst []byte, t Type, v Value) []byte { return appendJSON(dst, &t, v, true) }

func appendJSON(dst []byte, t *Type, v Value, inRecord bool) []byte {
	if !v.Set {
		return append(dst, "null"...)
	}
	switch t.Kind {
	case Varchar:
		return AppendQuoted(dst, v.Text)
	case Int, BigInt:
		return strconv.AppendInt(dst, v.Int(), 10)
	case JSON:
		if inRecord && v.Text == "null" && t.Rules != nil {
			return append(dst, dbtype.NullJSON...)
		} else if inRecord && v.Text == "null" {
			return append(dst, jsonb.NullInRecord...)
		}
		return append(dst, v.Text...)
	case Boolean, Decimal, Numeric:
		return AppendText(dst, *t, v)
	case Double:
		if f := v.Float(); !math.IsNaN(f) && !math.IsInf(f, 0) {
			return appendDouble(dst, f)
		}
	case Date, Time, Timestamp:
		if inRecord {
			return strconv.AppendInt(dst, v.Int(), 10)
		}
	case Array, Map:
		return appendElements(dst, t, v.Text, inRecord)
	case Struct:
		return appendFields(dst, t.Fields, v.Text, inRecord)
	case Unknown:
		return append(dst, "null"...)
	}
	return append(AppendText(append(dst, '"'), *t, v), '"')
}

func appendElements(dst []byte, t *Type, packed string, inRecord bool) []byte {
	brackets := "[]"
	if t.Kind == Map {
		brackets = "{}"
	}
	dst = append(dst, brackets[0])
	for first := true; packed != ""; first = false {
		if !first {
			dst = append(dst, ',')
		}
		var part Value
		if t.Kind == Map {
			part, packed, _ = Next(packed)
			dst = append(AppendQuoted(dst, part.Text), ':')
		}
		part, packed, _ = Next(packed)
		dst = appendJSON(dst, t.Element, part, inRecord)
	}
	return append(dst, brackets[1])
}

func appendFields(dst []byte, fields []Column, packed string, inRecord bool) []byte {
	dst = append(dst, '{')
	for i := range fields {
		if i > 0 {
			dst = append(dst, ',')
		}
		var part Value
		part, packed, _ = Next(packed)
		dst = appendJSON(append(AppendQuoted(dst, fields[i].Name), ':'), &fields[i].Type, part, inRecord)
	}
	return append(dst, '}')
}

// AppendQuoted appends s as a JSON string. Each byte that is not valid UTF-8 becomes U+FFFD.
func AppendQuoted(dst []byte, s string) []byte { return jsonscan.SQL.AppendQuoted(dst, s) }

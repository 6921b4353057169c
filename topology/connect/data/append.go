package data

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/jsonscan"
)

// AppendJSON appends v as one line of JSON for people and external systems. A decimal is a number, dates and times are ISO text,
// bytes are base64, NaN and the infinities are strings, a value of NameJSON is embedded, and a Map is an object. A float without
// a fraction ends in ".0", so that it is parsed as a float again.
func AppendJSON(dst []byte, v Value) []byte {
	if layout := timeLayout(v); layout != "" {
		return append(appendTime(append(dst, '"'), v, layout), '"')
	}
	switch tree := v.Tree.(type) {
	case string:
		if v.Schema != nil && v.Schema.Name == NameJSON && utf8.ValidString(tree) {
			if out := bytes.NewBuffer(dst); json.Compact(out, []byte(tree)) == nil {
				return out.Bytes()
			}
		}
		return AppendQuoted(dst, tree)
	case bool:
		return strconv.AppendBool(dst, tree)
	case int8:
		return strconv.AppendInt(dst, int64(tree), 10)
	case int16:
		return strconv.AppendInt(dst, int64(tree), 10)
	case int32:
		return strconv.AppendInt(dst, int64(tree), 10)
	case int64:
		return strconv.AppendInt(dst, tree, 10)
	case float32:
		return appendFloat(dst, float64(tree), 32)
	case float64:
		return appendFloat(dst, tree, 64)
	case Decimal:
		return append(dst, tree.String()...)
	case []byte:
		return append(base64.StdEncoding.AppendEncode(append(dst, '"'), tree), '"')
	case []any:
		dst = append(dst, '[')
		for i, element := range tree {
			dst = AppendJSON(comma(dst, i), v.Element(element))
		}
		return append(dst, ']')
	case Object:
		dst = append(dst, '{')
		for i, m := range tree {
			dst = AppendJSON(append(AppendQuoted(comma(dst, i), m.Name), ':'), v.Member(i))
		}
		return append(dst, '}')
	case Map:
		dst = append(dst, '{')
		for i, e := range tree {
			dst = AppendJSON(append(AppendQuoted(comma(dst, i), v.keyText(e.Key)), ':'), v.Element(e.Value))
		}
		return append(dst, '}')
	}
	return append(dst, "null"...)
}

// AppendText appends strings and bytes unchanged, dates and times without quotes, and everything else like AppendJSON.
func AppendText(dst []byte, v Value) []byte {
	if layout := timeLayout(v); layout != "" {
		return appendTime(dst, v, layout)
	}
	switch tree := v.Tree.(type) {
	case string:
		return append(dst, tree...)
	case []byte:
		return append(dst, tree...)
	case float32, float64:
		return append(dst, bytes.Trim(AppendJSON(nil, v), `"`)...)
	}
	return AppendJSON(dst, v)
}

// AppendQuoted appends s as a JSON string. Bytes that are not valid UTF-8 become U+FFFD.
func AppendQuoted(dst []byte, s string) []byte { return jsonscan.Connect.AppendQuoted(dst, s) }

// Member returns member i of v's Object, with its schema.
func (v Value) Member(i int) Value {
	member := Value{Tree: v.Tree.(Object)[i].Value}
	if v.Schema != nil && i < len(v.Schema.Fields) {
		member.Schema = v.Schema.Fields[i].Schema
	}
	return member
}

// Element pairs an element of v's array, or a value of v's Map, with its schema.
func (v Value) Element(tree any) Value {
	if v.Schema == nil {
		return Value{Tree: tree}
	}
	return Value{v.Schema.Element, tree}
}

// keyText converts a key of v's Map to a member name.
func (v Value) keyText(tree any) string {
	switch tree := tree.(type) {
	case string:
		return tree
	case []byte:
		return base64.StdEncoding.EncodeToString(tree)
	}
	key := Value{Tree: tree}
	if v.Schema != nil {
		key.Schema = v.Schema.Key
	}
	return string(AppendText(nil, key))
}

func comma(dst []byte, i int) []byte {
	if i == 0 {
		return dst
	}
	return append(dst, ',')
}

func appendFloat(dst []byte, f float64, bits int) []byte {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case size != 0 && size < 1e-6 || size >= 1e21:
		return strconv.AppendFloat(dst, f, 'e', -1, bits)
	case f == math.Trunc(f):
		return append(strconv.AppendFloat(dst, f, 'f', -1, bits), ".0"...)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, bits)
}

const clockLayout = "15:04:05.999999999"

// timeLayout returns "" if v is not a date or time, or is text already.
func timeLayout(v Value) string {
	_, isTime := v.Tree.(time.Time)
	layout := ""
	if v.Schema != nil {
		switch v.Schema.Name {
		case NameDate, NameDays:
			layout = time.DateOnly
		case NameTime, NameMicroTime, NameMilliTime, NameNanoTime:
			layout = clockLayout
		case NameMilliTimestamp, NameMicroTimestamp, NameNanoTimestamp:
			layout = "2006-01-02T" + clockLayout
		}
	}
	if layout == "" && isTime {
		return time.RFC3339Nano
	}
	if layout != "" {
		if _, ok := v.Time(); !ok {
			return ""
		}
	}
	return layout
}

func appendTime(dst []byte, v Value, layout string) []byte {
	t, _ := v.Time()
	if layout != clockLayout {
		return t.AppendFormat(dst, layout)
	}
	// A database's time may be 24:00:00, or a duration such as -838:59:59.
	if t.Unix() < 0 {
		dst, t = append(dst, '-'), time.Unix(-t.Unix(), -int64(t.Nanosecond())).UTC()
	}
	return t.AppendFormat(fmt.Appendf(dst, "%02d", t.Unix()/3600), clockLayout[2:])
}

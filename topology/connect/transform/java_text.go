package transform

import (
	"encoding/base64"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect/data"
)

var quotes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// appendJava formats a value as Kafka Connect does in a header and in a cast to string. inner is true for a nested value.
func appendJava(dst []byte, v data.Value, inner bool) []byte {
	switch tree := v.Tree.(type) {
	case string:
		if inner {
			return append(append(append(dst, '"'), quotes.Replace(tree)...), '"')
		}
		return append(dst, tree...)
	case []byte:
		return appendJava(dst, data.Value{Tree: base64.StdEncoding.EncodeToString(tree)}, inner)
	case float32:
		return appendJavaFloat(dst, float64(tree), 32)
	case float64:
		return appendJavaFloat(dst, tree, 64)
	case data.Decimal:
		return appendJavaDecimal(dst, tree)
	case time.Time:
		return appendJavaTime(dst, tree.UTC())
	case []any:
		return appendParts(dst, "[]", len(tree), func(dst []byte, i int) []byte { return appendJava(dst, v.Element(tree[i]), true) })
	case data.Object:
		return appendParts(dst, "{}", len(tree), func(dst []byte, i int) []byte {
			return appendPair(dst, tree[i].Name, defaults(true).fill(v.Member(i)))
		})
	case data.Map:
		return appendParts(dst, "{}", len(tree), func(dst []byte, i int) []byte { return appendPair(dst, tree[i].Key, v.Element(tree[i].Value)) })
	}
	return data.AppendJSON(dst, data.Value{Tree: v.Tree})
}

func appendParts(dst []byte, brackets string, n int, part func(dst []byte, i int) []byte) []byte {
	dst = append(dst, brackets[0])
	for i := range n {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = part(dst, i)
	}
	return append(dst, brackets[1])
}

func appendPair(dst []byte, key any, v data.Value) []byte {
	return appendJava(append(appendJava(dst, data.Value{Tree: key}, true), ':'), v, true)
}

func appendJavaFloat(dst []byte, f float64, bits int) []byte {
	format := byte('E')
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	case size == 0 || size >= 1e-3 && size < 1e7:
		format = 'f'
	}
	digits, exponent, _ := strings.Cut(strconv.FormatFloat(f, format, -1, bits), "E")
	if dst = append(dst, digits...); !strings.Contains(digits, ".") {
		dst = append(dst, ".0"...)
	}
	if e, err := strconv.ParseInt(exponent, 10, 64); err == nil {
		dst = strconv.AppendInt(append(dst, 'E'), e, 10)
	}
	return dst
}

// appendJavaDecimal writes an exponent when BigDecimal.toString does.
func appendJavaDecimal(dst []byte, d data.Decimal) []byte {
	digits := len(strings.TrimPrefix(d.Unscaled.String(), "-"))
	exponent := digits - 1 - d.Scale
	if d.Scale >= 0 && exponent >= -6 {
		return append(dst, d.String()...)
	}
	return fmt.Appendf(dst, "%sE%+d", data.Decimal{Unscaled: d.Unscaled, Scale: digits - 1}, exponent)
}

// appendJavaTime chooses the format by the value, not by its schema, as Kafka does. Unlike Kafka, it keeps the date of a time
// before 1970.
func appendJavaTime(dst []byte, t time.Time) []byte {
	switch ms := t.UnixMilli(); {
	case ms >= 0 && ms < dayMs:
		return t.AppendFormat(dst, "15:04:05.000Z07")
	case ms%dayMs == 0:
		return t.AppendFormat(dst, time.DateOnly)
	}
	return t.AppendFormat(dst, "2006-01-02T15:04:05.000Z07")
}

package row

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
)

var (
	errNoBoolean = errors.New("it is neither true nor false")
	errNoBase64  = errors.New("it is not base64")
	errNoScalar  = errors.New("an ARRAY, MAP or STRUCT is not read from text")
)

// AppendText appends a value as CAST AS VARCHAR and the SQL prompt format it: dates and times as ISO 8601 in UTC, BYTES as
// base64, nested values as JSON, and NULL as that word. ParseText parses every scalar back.
func AppendText(dst []byte, t Type, v Value) []byte {
	if !v.Set {
		return append(dst, "NULL"...)
	}
	switch t.Kind {
	case Boolean:
		return strconv.AppendBool(dst, v.True())
	case Int, BigInt:
		return strconv.AppendInt(dst, v.Int(), 10)
	case Double:
		return appendDouble(dst, v.Float())
	case Bytes:
		return base64.StdEncoding.AppendEncode(dst, []byte(v.Text))
	case Date, Time, Timestamp:
		return appendMoment(dst, t.Kind, v)
	case Interval:
		if t.Rules.Is(dbtype.Interval) {
			months, days, _ := v.Interval()
			return dbtype.AppendInterval(dst, months, days, v.Micros())
		}
		return append(dst, v.interval().Append(nil)...)
	case Array, Map, Struct:
		return AppendJSON(dst, t, v)
	}
	return append(dst, v.Text...)
}

// ParseText parses a scalar, as CAST from VARCHAR does. Spaces around anything but a VARCHAR are ignored. An integer may be
// written 1.0 or 1e3, but a fraction is never truncated. A DECIMAL is rounded to its scale, halves away from zero. The error is a
// clause with the reason, such as "it is no number", and does not reveal s.
func ParseText(t Type, s string) (Value, error) {
	if t.Kind == Varchar {
		return FromText(s), nil
	}
	s = strings.TrimSpace(s)
	switch t.Kind {
	case Boolean:
		return parseBoolean(s)
	case Int, BigInt:
		n, err := parseWhole(s)
		if err != nil {
			return Value{}, err
		}
		if t.Kind == Int && n != int64(int32(n)) {
			return Value{}, errBeyondInt
		}
		return FromInt(n), nil
	case Double:
		return parseDouble(s)
	case Decimal:
		return parseDecimal(s, t)
	case Bytes:
		return parseBase64(s)
	case Date, Time, Timestamp:
		if t.RefusesDayFirst && BeginsWithDay(s) {
			return Value{}, ErrDayFirst
		}
		return parseMoment(t.Kind, s, t.Micros)
	case Interval:
		return parseInterval(s, t.Micros)
	case Numeric:
		n, err := numeric.Parse(s)
		if err != nil {
			return Value{}, err
		}
		return FromText(n.String()), nil
	case JSON:
		doc, err := jsonb.Normalize(s)
		return Value{Text: doc, Set: err == nil}, err
	}
	return Value{}, errNoScalar
}

// Compare orders two values that are not NULL: -1, 0 or 1. Text is ordered by its bytes. NaN equals itself and is above all numbers.
// Nested values are ordered part by part, with NULL last. A month of an INTERVAL counts as 30 days.
func Compare(t Type, a, b Value) int {
	switch t.Kind {
	case Varchar, Bytes:
		return strings.Compare(t.Rules.Key(a.Text), t.Rules.Key(b.Text))
	case Double:
		if t.Rules.IsReal() {
			return cmp.Compare(-float32(b.Float()), -float32(a.Float()))
		}
		return cmp.Compare(-b.Float(), -a.Float()) // cmp has NaN below all numbers
	case Decimal, Numeric:
		return compareDecimals(a.Text, b.Text)
	case Interval:
		return compareTimes(a, b, a.interval().SpanMs(), b.interval().SpanMs())
	case Time, Timestamp:
		return compareTimes(a, b, a.Int(), b.Int())
	case JSON:
		return bytes.Compare(jsonb.AppendKey(nil, a.Text), jsonb.AppendKey(nil, b.Text))
	case Array, Map, Struct:
		return compareParts(t, a.Text, b.Text)
	}
	return cmp.Compare(a.Int(), b.Int())
}

// appendDouble writes the fewest digits that parse back to f, in a form that never looks like an integer.
func appendDouble(dst []byte, f float64) []byte {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, "NaN"...)
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	case size >= 1e21 || size != 0 && size < 1e-6:
		return strconv.AppendFloat(dst, f, 'e', -1, 64)
	case f == math.Trunc(f):
		return append(strconv.AppendFloat(dst, f, 'f', -1, 64), ".0"...)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, 64)
}

func parseBoolean(s string) (Value, error) {
	for i, word := range [...]string{"true", "false", "t", "f", "yes", "no", "y", "n", "on", "off", "1", "0"} {
		if strings.EqualFold(s, word) {
			return FromBool(i%2 == 0), nil
		}
	}
	return Value{}, errNoBoolean
}

// parseBase64 takes both alphabets, with padding or without.
func parseBase64(s string) (Value, error) {
	alphabet := base64.RawStdEncoding
	if strings.ContainsAny(s, "-_") {
		alphabet = base64.RawURLEncoding
	}
	b, err := alphabet.DecodeString(strings.TrimRight(s, "="))
	if err != nil {
		return Value{}, errNoBase64
	}
	return FromText(string(b)), nil
}

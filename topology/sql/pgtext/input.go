package pgtext

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Error is the reason why a text cannot be read, with its SQLSTATE in Code.
type Error = sqlstate.Error

var (
	errBoolean = sqlstate.Define("22P02", "it is neither true nor false")
	errInteger = sqlstate.Define("22P02", "it is no integer")
	errUUID    = sqlstate.Define("22P02", "it is no UUID")
	errHex     = sqlstate.Define("22023", "it is not pairs of hexadecimal digits")
	errEscape  = sqlstate.Define("22P02", `a backslash in bytes needs three octal digits or a second backslash`)
	errRange   = sqlstate.Define("22003", "the number is out of the range of its type")
)

// Parse reads a value, which may refer to s. A timestamp without an offset is in zone. The error is an *Error.
// Times have microseconds; one whose type has Millis is never rounded up, since its query will truncate it.
func Parse(t row.Type, s string, zone *time.Location) (row.Value, error) {
	v, err := parse(t, s, zone)
	if err != nil {
		return row.Value{}, err
	}
	return v, nil
}

func parse(t row.Type, s string, zone *time.Location) (row.Value, error) {
	trimmed := trimSpace(s)
	switch t.Kind {
	case row.Boolean:
		return parseBoolean(strings.ToLower(trimmed))
	case row.Int, row.BigInt:
		return parseInteger(t, trimmed)
	case row.Double:
		return parseFloat(t, trimmed)
	case row.Decimal:
		if whole, scale, ok := canonicalDigits(s); ok && scale == t.Scale && whole <= t.Precision-t.Scale {
			return row.FromText(s), nil
		}
		n, err := numeric.Parse(trimmed)
		if n = n.Round(t.Scale); !n.Fits(t.Precision-t.Scale) || errors.Is(err, numeric.ErrNotFinite) && !strings.EqualFold(trimmed, "NaN") {
			err = errRange
		}
		return row.FromText(n.String()), err
	case row.Interval:
		t.Micros = true
		return row.ParseText(t, s)
	case row.Numeric:
		if whole, scale, ok := canonicalDigits(s); ok && whole+scale <= numeric.MaxDigits {
			return row.FromText(s), nil
		}
		return row.ParseText(t, s)
	case row.JSON:
		return row.ParseText(t, s)
	case row.Bytes:
		return parseBytes(s)
	case row.Date, row.Time, row.Timestamp:
		return parseTime(t, trimmed, zone)
	case row.Array:
		return parseArray(t, trimmed, zone)
	case row.Map, row.Struct:
		doc, err := jsonb.Normalize(s)
		if err != nil {
			return row.Value{}, err
		}
		return FromJSON(t, doc, zone)
	}
	if t.Postgres == "uuid" {
		return parseUUID(s)
	}
	if _, size := utf8.DecodeRuneInString(s); t.Postgres == "char" {
		s = s[:size]
	}
	s, err := t.Rules.Parse(s)
	return row.FromText(s), err
}

func parseBoolean(s string) (row.Value, error) {
	for i, word := range [...]string{"true", "false", "yes", "no", "on", "off", "1", "0"} {
		if s != "" && s != "o" && strings.HasPrefix(word, s) {
			return row.FromBool(i%2 == 0), nil
		}
	}
	return row.Value{}, errBoolean
}

func parseInteger(t row.Type, s string) (row.Value, error) {
	width := 64
	if t.Postgres == "int2" {
		width = 16
	} else if t.Kind == row.Int {
		width = 32
	}
	n, err := strconv.ParseInt(s, 10, width)
	if errors.Is(err, strconv.ErrRange) {
		err = errRange
	} else if err != nil {
		err = errInteger
	}
	return row.FromInt(n), err
}

func parseFloat(t row.Type, s string) (row.Value, error) {
	width := 64
	if t.Postgres == "float4" {
		width = 32
	}
	f, err := strconv.ParseFloat(s, width)
	if errors.Is(err, strconv.ErrSyntax) || strings.Contains(s, "_") {
		return row.Value{}, numeric.ErrSyntax
	}
	if f != 0 && err == nil {
		return row.FromFloat(f), nil
	}
	if mantissa, _, _ := strings.Cut(strings.ToLower(s), "e"); err != nil || strings.ContainsAny(mantissa, "123456789") {
		return row.Value{}, errRange
	}
	return row.FromFloat(f), nil
}

func parseBytes(s string) (row.Value, error) {
	if digits, ok := strings.CutPrefix(s, `\x`); ok {
		b, err := hex.DecodeString(strings.Join(strings.Fields(digits), ""))
		if err != nil {
			return row.Value{}, errHex
		}
		return row.FromText(string(b)), nil
	}
	var b []byte
	for {
		plain, rest, escaped := strings.Cut(s, `\`)
		if b = append(b, plain...); !escaped {
			return row.FromText(string(b)), nil
		}
		if strings.HasPrefix(rest, `\`) {
			b, s = append(b, '\\'), rest[1:]
		} else if n, err := strconv.ParseUint(rest[:min(len(rest), 3)], 8, 8); err == nil && len(rest) >= 3 {
			b, s = append(b, byte(n)), rest[3:]
		} else {
			return row.Value{}, errEscape
		}
	}
}

func parseUUID(s string) (row.Value, error) {
	if hasShape(s, "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx") {
		return row.FromText(s), nil
	}
	b, err := hex.DecodeString(strings.ReplaceAll(strings.Trim(s, "{}"), "-", ""))
	if err != nil || len(b) != 16 {
		return row.Value{}, errUUID
	}
	return row.FromText(fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])), nil
}

package postgres

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"math"
	"strconv"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// The OIDs of the built-in types that are not treated as text.
const (
	typeBool, typeBytea, typeInt8, typeInt2, typeInt4, typeOID = 16, 17, 20, 21, 23, 26
	typeJSON, typeFloat4, typeFloat8, typeDate, typeTime       = 114, 700, 701, 1082, 1083
	typeTimestamp, typeTimestampTZ, typeNumeric                = 1114, 1184, 1700
	typeUUID, typeJSONB, typeChar, typeVarchar                 = 2950, 3802, 1042, 1043
)

// Debezium's numbers for the timestamps infinity and -infinity.
const (
	latestMicros   int64 = 9223372036825200000
	earliestMicros int64 = -9223372036832400000
)

// maxTypeDepth bounds domains of arrays of domains.
const maxTypeDepth = 32

// pgType is a type, or the base type of a domain.
type pgType struct {
	oid      int64
	name     string // as SQL
	space    string // whose operators compare it
	modifier int64  // that a domain gives it; negative: none
	element  *pgType
}

// typeOf queries the catalog once for each type. A type that has been dropped since is text.
func (d *database) typeOf(ctx context.Context, oid int64, depth int) (*pgType, error) {
	if t := d.types[oid]; t != nil {
		return t, nil
	}
	if depth > maxTypeDepth {
		return nil, errors.New("types are nested too deeply")
	}
	a, err := d.query(ctx, `SELECT format_type(t.oid, -1), CASE WHEN t.typtype = 'e' THEN 'pg_catalog' ELSE n.nspname END,
		t.typbasetype, t.typtypmod, CASE WHEN t.typinput = 'array_in'::regproc AND t.typdelim = ',' THEN t.typelem END
		FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace WHERE t.oid = $1`, strconv.FormatInt(oid, 10))
	if err != nil {
		return nil, err
	}
	t := pgType{oid: oid, name: a.text(0, 0), space: a.text(0, 1), modifier: -1}
	if base := a.number(0, 2); base != 0 {
		below, err := d.typeOf(ctx, base, depth+1)
		if err != nil {
			return nil, err
		}
		t = *below
		t.modifier = max(t.modifier, a.number(0, 3))
	} else if element := a.number(0, 4); element != 0 {
		if t.element, err = d.typeOf(ctx, element, depth+1); err != nil {
			return nil, err
		}
	}
	d.types[oid] = &t
	return &t, nil
}

// column returns a column without a name.
func (t *pgType) column(modifier int64) capture.Column {
	if modifier = max(modifier, t.modifier); t.element != nil {
		return capture.ArrayOf(t.element.column(modifier), parseArray)
	}
	c := t.scalar(modifier)
	c.Digits, c.Numeric = 6, t.oid == typeNumeric
	switch {
	case modifier < 0:
	case t.oid == typeTime, t.oid == typeTimestamp:
		c.Digits = int(modifier)
	case t.oid == typeChar, t.oid == typeVarchar:
		c.Length = int(modifier) - 4
	}
	return c
}

func (t *pgType) scalar(modifier int64) capture.Column {
	switch t.oid {
	case typeBool:
		return capture.Typed(data.TypeBoolean, "", func(text []byte) (any, error) { return string(text) == "t", nil })
	case typeInt2:
		return capture.Integer[int16](data.TypeInt16)
	case typeInt4:
		return capture.Integer[int32](data.TypeInt32)
	case typeInt8, typeOID:
		return capture.Integer[int64](data.TypeInt64)
	case typeFloat4:
		return capture.Float[float32](data.TypeFloat32, 32)
	case typeFloat8:
		return capture.Float[float64](data.TypeFloat64, 64)
	case typeNumeric:
		if modifier >= 4 { // without a scale no decimal holds all values, and text does
			precision, scale := int((modifier-4)>>16&0xffff), int((modifier-4)&0x7ff^1024)-1024
			return capture.Decimal(max(precision-min(scale, 0), scale), max(scale, 0))
		}
	case typeBytea:
		return capture.Typed(data.TypeBytes, "", parseBytea)
	case typeJSON, typeJSONB:
		return capture.Text(data.NameJSON)
	case typeUUID:
		return capture.Text(data.NameUUID)
	case typeDate:
		return capture.Typed(data.TypeInt32, data.NameDays, parseDate)
	case typeTime:
		return capture.Typed(data.TypeInt64, data.NameMicroTime, parseTime)
	case typeTimestamp:
		return capture.Typed(data.TypeInt64, data.NameMicroTimestamp, parseTimestamp)
	case typeTimestampTZ:
		return capture.Typed(data.TypeString, data.NameZonedTimestamp, parseZoned)
	}
	return capture.Text("")
}

func legible(v any, ok bool) (any, error) {
	if !ok {
		return nil, capture.ErrIllegible
	}
	return v, nil
}

func parseBytea(text []byte) (any, error) {
	digits, ok := bytes.CutPrefix(text, []byte(`\x`))
	b, err := hex.AppendDecode(make([]byte, 0, len(digits)/2), digits)
	return legible(b, ok && err == nil)
}

func parseDate(text []byte) (any, error) {
	switch string(text) {
	case "infinity":
		return capture.Special{Text: "infinity", Tree: int32(math.MaxInt32)}, nil
	case "-infinity":
		return capture.Special{Text: "-infinity", Tree: int32(math.MinInt32)}, nil
	}
	t, ok := capture.Moment(bytes.CutSuffix(text, []byte(" BC")))
	return legible(capture.Days(t), ok)
}

func parseTime(text []byte) (any, error) { return legible(capture.Clock(text)) }

func parseTimestamp(text []byte) (any, error) {
	t, ok := capture.Moment(bytes.CutSuffix(text, []byte(" BC")))
	switch {
	case string(text) == "infinity":
		return capture.Special{Text: "infinity", Tree: latestMicros}, nil
	case string(text) == "-infinity":
		return capture.Special{Text: "-infinity", Tree: earliestMicros}, nil
	case ok && t.Unix() >= latestMicros/1e6: // PostgreSQL counts 30 years further than int64
		return capture.Special{Text: string(text)}, nil
	}
	return legible(t.UnixMicro(), ok)
}

func parseZoned(text []byte) (any, error) {
	if bytes.HasSuffix(text, []byte("infinity")) {
		return string(text), nil
	}
	text, bc := bytes.CutSuffix(text, []byte(" BC"))
	t, ok := capture.Moment(bytes.TrimSuffix(text, []byte("+00")), bc)
	return legible(capture.Zoned(t), ok)
}

// parseArray parses {1,"a \"b\"",NULL}. An array with several dimensions becomes a capture.Array, since a column does not declare
// its dimensions.
func parseArray(text []byte, parse func([]byte) (any, error)) (any, error) {
	var written []byte
	if bytes.HasPrefix(text, []byte("[")) { // bounds other than from 1
		written, text, _ = bytes.Cut(text, []byte("="))
	}
	if !bytes.HasPrefix(text, []byte("{")) || !bytes.HasSuffix(text, []byte("}")) {
		return nil, capture.ErrIllegible
	}
	elements, special := []any{}, false
	// For each inner dimension, from the innermost, the number of elements at its first closing brace.
	dimensions := len(text) - len(bytes.TrimLeft(text, "{"))
	var sizes []int
	for text = text[dimensions:]; ; {
		for closed := len(text) - len(bytes.TrimLeft(text, "}")); len(sizes) < min(closed, dimensions); {
			sizes = append(sizes, len(elements))
		}
		if text = bytes.TrimLeft(text, "{},"); len(text) == 0 {
			break
		}
		var raw []byte
		quoted := text[0] == '"'
		if quoted {
			raw, text = unquote(text[1:])
		} else if end := bytes.IndexAny(text, ",}"); end >= 0 {
			raw, text = text[:end], text[end:]
		}
		if raw == nil {
			return nil, capture.ErrIllegible
		}
		var v any
		if quoted || string(raw) != "NULL" {
			var err error
			if v, err = parse(raw); err != nil {
				return nil, err
			}
		}
		_, is := v.(capture.Special)
		elements, special = append(elements, v), special || is
	}
	if written == nil && dimensions == 1 || len(elements) == 0 {
		if special {
			return capture.Array{Elements: elements}, nil
		}
		return elements, nil
	}
	bounds, ok := boundsOf(written, sizes)
	return legible(capture.Array{Bounds: bounds, Elements: elements}, ok)
}

// boundsOf takes the lower bounds of [0:1][1:2], and 1 where none are written.
func boundsOf(written []byte, sizes []int) (bounds [][2]int, ok bool) {
	lower := bytes.Split(written, []byte("["))[1:]
	for d := range sizes {
		size, from := sizes[len(sizes)-1-d], 1
		if d+1 < len(sizes) {
			size /= max(1, sizes[len(sizes)-2-d])
		}
		if d < len(lower) {
			digits, _, _ := bytes.Cut(lower[d], []byte(":"))
			n, err := strconv.ParseInt(string(digits), 10, 32)
			if from = int(n); err != nil {
				return nil, false
			}
		}
		bounds = append(bounds, [2]int{from, from + size - 1})
	}
	return bounds, true
}

// unquote reads up to the closing mark; nil if there is none.
func unquote(text []byte) (raw, rest []byte) {
	raw = []byte{}
	for i := 0; i < len(text); i++ {
		if text[i] == '"' {
			return raw, text[i+1:]
		}
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		raw = append(raw, text[i])
	}
	return nil, nil
}

package sql

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	namedKinds = map[string]Kind{
		data.NameDecimal: Decimal, data.NameDate: Date, data.NameDays: Date, data.NameTime: Time, data.NameMicroTime: Time,
		data.NameTimestamp: Timestamp, data.NameMilliTimestamp: Timestamp, data.NameMicroTimestamp: Timestamp,
		data.NameZonedTimestamp: Zoned, data.NameJSON: JSON, data.NameUUID: UUID, data.NameMilliTime: Time, data.NameNanoTime: Time,
		data.NameNanoTimestamp: Timestamp, nameVariableDecimal: Decimal, "io.debezium.time.IsoDate": Date, "io.debezium.time.IsoTime": Time,
		"io.debezium.time.IsoTimestamp": Timestamp,
	}
	typeKinds = map[data.Type]Kind{
		data.TypeInt8: Int16, data.TypeInt16: Int16, data.TypeInt32: Int32, data.TypeInt64: Int64, data.TypeFloat32: Float32,
		data.TypeFloat64: Float64, data.TypeBoolean: Bool, data.TypeString: Text, data.TypeBytes: Bytes, data.TypeArray: JSON,
		data.TypeMap: JSON, data.TypeStruct: JSON,
	}
)

// columnFor returns the column for a field, or false for a null without a schema. JSON numbers that are not integers get the kind
// Any.
func columnFor(f field) (c Column, known bool) {
	c.Name = f.name
	if s := f.value.Schema; s != nil {
		c.Array = s.Type == data.TypeArray && s.Element != nil && typeKinds[s.Element.Type] != JSON
		if c.Array {
			s = s.Element
		}
		c.Kind, known = namedKinds[s.Name]
		if !known {
			c.Kind = typeKinds[s.Type]
		}
		c.Scale, _ = strconv.Atoi(s.Parameters[data.ParameterScale])
		c.Precision, _ = strconv.Atoi(s.Parameters[data.ParameterPrecision])
		return c, true
	}
	switch tree := f.value.Tree.(type) {
	case nil:
		return c, false
	case bool:
		c.Kind = Bool
	case int8, int16, int32, int64:
		c.Kind = Int64
	case float32, float64:
		c.Kind = Any
	case data.Decimal:
		c.Kind, c.Scale = Decimal, tree.Scale
	case string:
		c.Kind = Text
	case []byte:
		c.Kind = Bytes
	case time.Time:
		c.Kind = Zoned
	default:
		c.Kind = JSON
	}
	return c, true
}

// joined returns a new column that holds the values of both, if both are numbers or one is JSON. Otherwise the first column wins.
func (c Column) joined(o Column) Column {
	numbers := (c.Kind.number() || c.Kind == Any) && (o.Kind.number() || o.Kind == Any)
	switch {
	case o.Kind == JSON:
		c.Kind = JSON
	case !numbers || c == o:
	case c.Kind == Decimal || o.Kind == Decimal:
		c.Kind, c.Precision, c.Scale = Decimal, 0, max(c.Scale, o.Scale)
	default:
		c.Kind = max(c.Kind, o.Kind)
	}
	return c
}

// coerce converts a value to the argument for a column. Its errors continue a sentence about the value, and do not reveal it.
func (d *Dialect) coerce(v data.Value, c Column) (any, error) {
	if v.Tree == nil {
		return nil, nil
	}
	if !isPlain(v) {
		var err error
		if v, err = plainOf(v, c); err != nil {
			return nil, err
		}
	}
	if _, ok := v.Tree.([]any); ok && c.Array {
		text, err := d.appendArray(nil, v, Column{Kind: c.Kind})
		return string(text), err
	} else if c.Array {
		return textOf(v), nil
	}
	switch kind := c.Kind; {
	case kind == Any:
		own, _ := columnFor(field{value: data.Value{Tree: v.Tree}})
		if _, ok := v.Time(); ok || own.Kind == JSON {
			own.Kind = Text
		} else if own.Kind == Any {
			own.Kind = Float64
		}
		return d.coerce(v, own)
	case kind == Bool:
		b, err := strconv.ParseBool(textOf(v))
		if err != nil {
			return nil, errors.New("is neither true nor false")
		}
		return b, nil
	case kind.number():
		return d.number(v, kind)
	case kind.temporal():
		return d.moment(v, kind)
	case kind == Bytes:
		return binary(v)
	case kind == JSON:
		// The text of an object or an array counts as that JSON, since Kafka's converters write a JSON column as a string.
		if text, _ := v.Tree.(string); strings.ContainsAny(text, "{[") && json.Valid([]byte(text)) {
			return text, nil
		}
		return string(data.AppendJSON(nil, v)), nil
	}
	return textOf(v), nil
}

func textOf(v data.Value) string {
	switch tree := v.Tree.(type) {
	case string:
		return tree
	case float32:
		return strconv.FormatFloat(float64(tree), 'g', -1, 32)
	case float64:
		if math.IsNaN(tree) || math.IsInf(tree, 0) {
			return fmt.Sprint(tree)
		}
	}
	return string(data.AppendText(nil, v))
}

// number gives all keys of a column one type. MariaDB compares a mixed list of text and numbers as floats, and would delete
// neighbouring rows.
func (d *Dialect) number(v data.Value, kind Kind) (any, error) {
	whole := func(n int64) (any, error) {
		if kind == Decimal {
			return strconv.FormatInt(n, 10), nil
		}
		return n, nil
	}
	switch tree := v.Tree.(type) {
	case int64:
		return whole(tree)
	case int32:
		return whole(int64(tree))
	case time.Time: // as in SQL's JSON format, for which such a column may have been created
		if v.Schema != nil && v.Schema.Name == data.NameDate {
			return whole(tree.Unix() / secondsPerDay)
		}
		return whole(tree.UnixMilli())
	}
	text := strings.TrimSpace(textOf(v))
	switch text { // MySQL's BOOLEAN is a number
	case "true":
		return whole(1)
	case "false":
		return whole(0)
	}
	f, err := strconv.ParseFloat(text, 64)
	if special := err == nil && (math.IsNaN(f) || math.IsInf(f, 0)); special && (!d.NaN || kind.whole()) {
		return nil, errors.New("is NaN or infinite")
	} else if single, unfit := strconv.ParseFloat(text, 32); kind == Float32 && !d.NaN && unfit == nil {
		return single, nil // MySQL compares a FLOAT, and checks its range, as a DOUBLE
	} else if special || err == nil && (kind == Float32 || kind == Float64) {
		return f, nil
	}
	n, ok := data.ParseDecimal(text)
	if !ok {
		return nil, errors.New("is no number")
	}
	if kind.whole() {
		if n, ok = n.Rescaled(0); !ok {
			return nil, errors.New("is no whole number")
		} else if !n.Unscaled.IsInt64() { // SQLite would round it
			return nil, errors.New("is out of range")
		}
		return n.Unscaled.Int64(), nil
	}
	return n.String(), nil
}

// infinities has, in seconds, the dates and timestamps that change data capture writes for PostgreSQL's infinities.
var infinities = map[int64]string{
	math.MaxInt32 * secondsPerDay: "infinity", math.MinInt32 * secondsPerDay: "-infinity",
	9223372036825: "infinity", -9223372036833: "-infinity",
}

var (
	// farTime matches this project's ISO text with a year that the date parser rejects.
	farTime  = regexp.MustCompile(`^(\+?\d{5,7}|-\d{4,7}|0000)-(\d\d-\d\d(?:[T ]\d\d:\d\d:\d\d(?:\.\d+)?)?)Z?$`)
	zeroDate = regexp.MustCompile(`^(0000-00-\d\d|\d{4}-00-\d\d|\d{4}-\d\d-00)( [\d:.]+)?$`)
)

func isZeroDate(text string) bool { return zeroDate.MatchString(text) }

var rowKinds = map[Kind]row.Kind{Date: row.Date, Time: row.Time, Timestamp: row.Timestamp, Zoned: row.Timestamp}

func timeOf(v data.Value, kind Kind) (time.Time, bool) {
	if t, ok := v.Time(); ok {
		return t, true
	}
	text, _ := v.Tree.(string)
	t, err := parseTime(text, kind)
	return t, err == nil
}

func parseTime(text string, kind Kind) (time.Time, error) {
	text = strings.TrimSpace(text)
	t, err := row.ParseTime(rowKinds[kind], text)
	if err == nil {
		return t, nil
	}
	if far := farTime.FindStringSubmatch(text); far != nil {
		year, _ := strconv.Atoi(far[1]) // the pattern has validated it
		if t, err := row.ParseTime(row.Timestamp, "2000-"+far[2]); err == nil {
			return t.AddDate(year-2000, 0, 0), nil
		}
	} else if kind == Time {
		if t, err := row.ParseTime(row.Timestamp, text); err == nil {
			return t, nil
		}
	}
	return t, err
}

// moment parses dates and times itself, since the database would guess between day and month.
func (d *Dialect) moment(v data.Value, kind Kind) (any, error) {
	t, ok := v.Time()
	text, isText := v.Tree.(string)
	switch {
	case ok && kind == Time && v.Schema != nil && namedKinds[v.Schema.Name] == Time:
		return textOf(v), nil // it may be longer than a day
	case ok:
	case !isText:
		return nil, errors.New("is no date or time (TimestampConverter makes one of a number)")
	case kind == Time && clock.MatchString(text):
		return text, nil
	default:
		var err error
		if t, err = parseTime(text, kind); err == nil {
			break
		}
		if word := strings.ToLower(text); word == "infinity" || word == "-infinity" || d.ZeroDates && isZeroDate(text) {
			return word, nil
		}
		if before, bc := strings.CutSuffix(text, " BC"); bc {
			if t, err = parseTime(before, kind); err == nil {
				t = t.AddDate(1-2*t.Year(), 0, 0)
				break
			}
		}
		return nil, fmt.Errorf("cannot be read, since %w", err)
	}
	if word := infinities[t.Unix()]; word != "" && t.Nanosecond()%1e8 == 0 {
		return word, nil
	}
	layout, era := timestampLayout, ""
	switch t = t.UTC(); kind {
	case Time:
		return t.Format("15:04:05.999999"), nil
	case Date:
		layout = time.DateOnly
	}
	year := t.Year()
	if kind != Date && year >= 1 && year <= 9999 { // package time formats this layout several times as fast as others
		iso := t.Truncate(time.Microsecond).AppendFormat(make([]byte, 0, len(time.RFC3339Nano)), time.RFC3339Nano)
		iso[len(time.DateOnly)] = ' '
		return string(iso[:len(iso)-len("Z")]), nil
	}
	if year < 1 {
		year, era = 1-year, " BC"
	}
	return fmt.Sprintf("%04d%s%s", year, t.Format(layout[len("2006"):]), era), nil
}

func binary(v data.Value) (any, error) {
	switch tree := v.Tree.(type) {
	case []byte:
		return append([]byte{}, tree...), nil // drivers take a nil slice for NULL
	case int64, bool: // for MySQL's BIT
		return tree, nil
	case string:
		if v.Schema == nil {
			b, err := base64.StdEncoding.DecodeString(tree)
			if err != nil {
				return nil, errors.New("is not in base64, as bytes are in JSON")
			}
			return b, nil
		}
	}
	return []byte(textOf(v)), nil
}

var arrayEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// appendArray appends an array in PostgreSQL's text format.
func (d *Dialect) appendArray(dst []byte, v data.Value, element Column) ([]byte, error) {
	dst = append(dst, '{')
	for i, tree := range v.Tree.([]any) {
		dst = append(dst, between(i, ",")...)
		var cell any
		var err error
		if _, nested := tree.([]any); nested && element.Kind != JSON {
			dst, err = d.appendArray(dst, v.Element(tree), element)
		} else {
			cell, err = d.coerce(v.Element(tree), element)
			dst = appendElement(dst, cell)
		}
		if err != nil {
			return nil, err
		}
	}
	return append(dst, '}'), nil
}

func appendElement(dst []byte, cell any) []byte {
	switch cell := cell.(type) {
	case nil:
		return append(dst, "NULL"...)
	case int64:
		return strconv.AppendInt(dst, cell, 10)
	case []byte:
		return append(hex.AppendEncode(append(dst, `"\\x`...), cell), '"')
	}
	text := cellText(cell)
	if strings.Contains(text, `"`) || strings.Contains(text, `\`) {
		text = arrayEscapes.Replace(text)
	}
	return append(append(append(dst, '"'), text...), '"')
}

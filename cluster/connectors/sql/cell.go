package sql

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const (
	timestampLayout = "2006-01-02 15:04:05.999999"
	secondsPerDay   = 24 * 60 * 60
	lastSecond      = 253402300799 // of the year 9999
)

// schemas has the schema of each kind except Decimal and Any. They are the same as in change data capture.
var schemas = map[Kind]data.Schema{
	Text: {Type: data.TypeString}, Bool: {Type: data.TypeBoolean}, Bytes: {Type: data.TypeBytes},
	Int16: {Type: data.TypeInt16}, Int32: {Type: data.TypeInt32}, Int64: {Type: data.TypeInt64},
	Float32: {Type: data.TypeFloat32}, Float64: {Type: data.TypeFloat64},
	Date:      {Type: data.TypeInt32, Name: data.NameDays, Version: 1},
	Time:      {Type: data.TypeInt64, Name: data.NameMicroTime, Version: 1},
	Timestamp: {Type: data.TypeInt64, Name: data.NameMicroTimestamp, Version: 1},
	Zoned:     {Type: data.TypeString, Name: data.NameZonedTimestamp, Version: 1},
	JSON:      {Type: data.TypeString, Name: data.NameJSON, Version: 1},
	UUID:      {Type: data.TypeString, Name: data.NameUUID, Version: 1},
}

// read returns the kind that a column is read as. Arrays, and decimals without a fixed scale, stay in the database's text format.
func (c Column) read() Kind {
	if c.Array || c.Kind == Decimal && c.Precision == 0 {
		return Text
	}
	return c.Kind
}

func (c Column) schema(optional bool) *data.Schema {
	if c.read() == Decimal {
		s := data.DecimalSchema(c.Scale, optional)
		s.Parameters[data.ParameterPrecision] = strconv.Itoa(c.Precision)
		return s
	}
	s := schemas[c.read()]
	s.Optional = optional
	return &s
}

func cellText(cell any) string {
	switch cell := cell.(type) {
	case string:
		return cell
	case []byte:
		return string(cell)
	case int64:
		return strconv.FormatInt(cell, 10)
	case time.Time:
		return cell.UTC().Format(timestampLayout)
	}
	return fmt.Sprint(cell)
}

// tree converts a cell that is not null to the type of the column's schema.
func (c Column) tree(cell any) (tree any, ok bool) {
	text, kind := cellText(cell), c.read()
	switch kind {
	case Bool:
		b, err := strconv.ParseBool(text)
		return b, err == nil
	case Int16:
		n, err := strconv.ParseInt(text, 10, 16)
		return int16(n), err == nil
	case Int32:
		n, err := strconv.ParseInt(text, 10, 32)
		return int32(n), err == nil
	case Int64:
		n, err := strconv.ParseInt(text, 10, 64)
		return n, err == nil
	case Float32:
		f, err := strconv.ParseFloat(text, 32)
		return float32(f), err == nil
	case Float64:
		f, err := strconv.ParseFloat(text, 64)
		return f, err == nil
	case Decimal:
		if d, ok := data.ParseDecimal(text); ok {
			return d.Rescaled(c.Scale)
		}
		return nil, false
	case Bytes:
		return []byte(text), true
	case Time:
		return parseClock(text)
	case Date, Timestamp, Zoned:
		return momentTree(cell, kind)
	}
	return text, utf8.ValidString(text)
}

func momentTree(cell any, kind Kind) (tree any, ok bool) {
	t, ok := parseMoment(cellText(cell))
	if n, whole := cell.(int64); whole { // SQLite's seconds or milliseconds since 1970
		if t, ok = time.Unix(n, 0), true; n > lastSecond {
			t = time.UnixMilli(n)
		}
	}
	switch t = t.UTC(); {
	case !ok && strings.HasPrefix(cellText(cell), "0000-00-00"): // MySQL's zero date means null
		return nil, true
	case kind == Date:
		return int32(math.Floor(float64(t.Unix()) / secondsPerDay)), ok
	case kind == Timestamp:
		return t.UnixMicro(), ok
	}
	return t.Format(time.RFC3339Nano), ok
}

// parseMoment reads a date or a timestamp. One without a zone is in UTC.
func parseMoment(text string) (time.Time, bool) {
	t, err := row.ParseTime(row.Timestamp, text)
	return t, err == nil
}

var clock = regexp.MustCompile(`^(-?\d{1,3}):([0-5]\d)(?::([0-5]\d(?:\.\d{1,9})?))?$`)

// parseClock reads a time of day as microseconds. MySQL's may be negative, and longer than a day.
func parseClock(text string) (int64, bool) {
	m := clock.FindStringSubmatch(text)
	if m == nil {
		return 0, false
	}
	d, err := time.ParseDuration(m[1] + "h" + m[2] + "m0" + m[3] + "s")
	return d.Microseconds(), err == nil
}

// shape builds the keys and values of rows that have the same columns.
type shape struct {
	declared   []Column // as the database reports them
	columns    []Column // a column of kind Any has the kind of its last value
	keys       []int
	key, value *data.Schema
}

func (s *shape) build() {
	s.key, s.value = &data.Schema{Type: data.TypeStruct}, &data.Schema{Type: data.TypeStruct}
	for _, c := range s.columns {
		s.value.Fields = append(s.value.Fields, data.Field{Name: c.Name, Schema: c.schema(true)})
	}
	for _, i := range s.keys {
		s.key.Fields = append(s.key.Fields, s.value.Fields[i])
	}
}

// adapt tracks the kinds of the values in SQLite's untyped columns.
func (s *shape) adapt(row []any) {
	changed := s.value == nil
	for i, declared := range s.declared {
		if declared.Kind != Any {
			continue
		}
		was, is := s.columns[i].Kind, Text
		switch cell := row[i].(type) {
		case nil:
			if was != Any {
				is = was
			}
		case int64:
			if is = Int64; was == Float64 && int64(float64(cell)) == cell {
				is = Float64
			}
		case float64:
			is = Float64
		case []byte:
			is = Bytes
		}
		s.columns[i].Kind, changed = is, changed || is != was
	}
	if changed {
		s.build()
	}
}

// values returns the key and the value of a row. After an error, the value is the row as JSON text.
func (s *shape) values(row []any) (key, value data.Value, err error) {
	s.adapt(row)
	o := make(data.Object, len(s.columns))
	for i, c := range s.columns {
		o[i].Name = c.Name
		if row[i] == nil {
			continue
		}
		var ok bool
		if o[i].Value, ok = c.tree(row[i]); !ok {
			o[i].Value = cellText(row[i])
			err = errors.Join(err, fmt.Errorf("the column %q has a value that its type in a topic cannot hold: cast it in a query", c.Name))
		}
	}
	if err != nil {
		return key, data.Text(string(data.AppendJSON(nil, data.Value{Tree: o}))), err
	}
	if len(s.keys) > 0 {
		k := make(data.Object, len(s.keys))
		for j, i := range s.keys {
			k[j] = o[i]
		}
		key = data.Value{Schema: s.key, Tree: k}
	}
	return key, data.Value{Schema: s.value, Tree: o}, nil
}

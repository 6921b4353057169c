package transform

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/expr"
)

var timestampConverter = sided{
	name: "TimestampConverter", doc: "Converts a timestamp between text, a number and the date and time types.", new: newTimestampConverter,
	keys: []connect.Key{
		{Name: "target.type", Required: true, Choices: []string{"string", "unix", "date", "time", "timestamp"}, Doc: "what it becomes"},
		{Name: "field", Doc: "the field; without one, the whole key or value"},
		{Name: "format", Doc: "a pattern of Java's SimpleDateFormat, in UTC, by which text is read and written"},
		{
			Name: "unix.precision", Default: "milliseconds", Choices: []string{"seconds", "milliseconds", "microseconds", "nanoseconds"},
			Doc: "the unit of numbers that are read and written",
		},
		defaultsKey, syntaxKey,
	},
}

var timeSchemas = map[string]data.Schema{
	"string":    {Type: data.TypeString},
	"unix":      {Type: data.TypeInt64},
	"date":      {Type: data.TypeInt32, Name: data.NameDate, Version: 1},
	"time":      {Type: data.TypeInt32, Name: data.NameTime, Version: 1},
	"timestamp": {Type: data.TypeInt64, Name: data.NameTimestamp, Version: 1},
}

var precisions = map[string]time.Duration{
	"seconds": time.Second, "milliseconds": time.Millisecond, "microseconds": time.Microsecond, "nanoseconds": time.Nanosecond,
}

var errYears = errors.New("the time is not of the years 1 to 9999: check unix.precision")

// maxFormat bounds a pattern for dates.
const maxFormat = 256

func dateFormat(c connect.Config, key string) (*expr.DateFormat, []connect.Problem) {
	if len(c[key]) > maxFormat {
		return nil, connect.Problemf(key, "takes at most %d bytes", maxFormat)
	}
	format, err := expr.NewDateFormat(c[key])
	if err != nil {
		return nil, connect.Problemf(key, "is no pattern for dates: %v", err)
	}
	return format, nil
}

type timeConversion struct {
	target string
	format *expr.DateFormat // may be nil
	unit   time.Duration
	schema func(*data.Schema) (*data.Schema, error)
}

func newTimestampConverter(c connect.Config) (_ edit, problems []connect.Problem) {
	t := &timeConversion{target: c["target.type"], unit: precisions[c["unix.precision"]]}
	t.schema = derived(t.schemaFor)
	if c["format"] != "" {
		t.format, problems = dateFormat(c, "format")
	} else if t.target == "string" {
		problems = connect.Problemf("format", "is needed to write text, such as yyyy-MM-dd'T'HH:mm:ss.SSSXXX")
	}
	if c["field"] == "" {
		return func(v data.Value, _ *connect.Record) (data.Value, error) { return t.convert(v) }, problems
	}
	fields, more := fieldsOf(c, "field", c["field"])
	return rewriting(fields, defaultsOf(c), func(_ int, v data.Value) (data.Value, error) { return t.convert(v) }), append(problems, more...)
}

func (t *timeConversion) schemaFor(s *data.Schema) (*data.Schema, error) {
	isDate := s.Name == data.NameDate || s.Name == data.NameTime || s.Name == data.NameDays
	if s.Type != data.TypeString && s.Type != data.TypeInt64 && !isDate {
		return nil, fmt.Errorf("a time is a string, an int64 or of a type for times, and this is of the type %s: put Cast before", s.Type)
	}
	out := timeSchemas[t.target]
	out.Optional = s.Optional
	return &out, nil
}

func (t *timeConversion) convert(v data.Value) (out data.Value, err error) {
	if out.Schema, err = t.schema(v.Schema); err != nil || v.Tree == nil {
		return out, err
	}
	at, err := t.read(v)
	if err == nil {
		out.Tree, err = t.write(at)
	}
	return out, err
}

func (t *timeConversion) read(v data.Value) (time.Time, error) {
	at, ok := v.Time()
	if ok {
		return at, nil
	}
	switch tree := v.Tree.(type) {
	case int64:
		return time.UnixMilli(inUnit(tree, t.unit, time.Millisecond)).UTC(), nil
	case string:
		if t.format == nil {
			return at, errors.New("it is text, and the setting format does not say how to read it")
		}
		if t.format.Unreadable != nil {
			return at, fmt.Errorf("text cannot be read by the format: %w", t.format.Unreadable)
		}
		if at, ok = t.format.Parse(tree); !ok {
			return at, errors.New("its text is no time in the format")
		}
		return at, nil
	}
	return at, fmt.Errorf("%s is no time: put Cast to int64 or string before", kindOf(v.Tree))
}

func (t *timeConversion) write(at time.Time) (any, error) {
	ms := at.UnixMilli()
	ofDay := (ms%dayMs + dayMs) % dayMs
	switch t.target {
	case "string":
		text, ok := t.format.Append(nil, at)
		if !ok {
			return nil, errYears
		}
		return string(text), nil
	case "unix":
		return inUnit(ms, time.Millisecond, t.unit) + int64(time.Duration(at.Nanosecond())%time.Millisecond/t.unit), nil
	case "date":
		ms -= ofDay
	case "time":
		ms = ofDay
	}
	return time.UnixMilli(ms).UTC(), nil
}

// inUnit rounds towards zero, and stops at the ends of int64, as Java's TimeUnit does.
func inUnit(n int64, from, to time.Duration) int64 {
	if from <= to {
		return n / int64(to/from)
	}
	switch times := int64(from / to); {
	case n > math.MaxInt64/times:
		return math.MaxInt64
	case n < math.MinInt64/times:
		return math.MinInt64
	default:
		return n * times
	}
}

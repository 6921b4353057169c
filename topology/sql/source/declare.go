package source

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// MaxColumns bounds the columns of a source and of a result.
const MaxColumns = 2000

// Declare builds the Source of a CREATE without AS. If the statement names no columns, or only key columns, the caller adds the
// others and calls Check. Errors are *syntax.Error, joined.
func Declare(c *syntax.Create, env Env) (Source, error) {
	if len(c.Columns) > MaxColumns {
		return Source{}, syntax.Errorf(c.Name.Pos, "there are %d columns, and %d are the most", len(c.Columns), MaxColumns)
	}
	w, err := ReadWith(c)
	s, errs, whole := w.Source, []error{err}, false
	if s.ValueFormat == DebeziumFormat {
		w.KeyFormat = cmp.Or(w.KeyFormat, DebeziumFormat)
	}
	s.KeyFormat = cmp.Or(w.KeyFormat, KafkaFormat)
	// Formats other than JSON are read by position or by a schema, and other producers do not put keys into the value.
	inValue := w.InValue(s.ValueFormat == JSONFormat && !s.Unwrapped)
	for _, d := range c.Columns {
		if Find(s.ColumnNames(), d.Name) >= 0 {
			errs = append(errs, syntax.Errorf(d.Name.Pos, "there is a column %s already", syntax.QuoteName(d.Name.Text)))
		}
		s.Columns = append(s.Columns, Column{Column: row.Column{Name: d.Name.Text, Type: d.Type}, Key: d.Key, OnlyInKey: d.Key && !inValue})
		whole = whole || !d.Key
	}
	if p := w.timeUnits; p != nil {
		if err := s.setTimeUnits(p.Value); err != nil {
			errs = append(errs, syntax.Errorf(p.ValuePos, "TIME_UNITS: %v", err))
		}
	}
	if s.Table && len(s.Columns) == 0 && s.KeyFormat == KafkaFormat {
		s.Columns = []Column{{Column: row.Column{Name: RowKey, Type: row.Of(row.Varchar)}, Key: true, OnlyInKey: true}}
	}
	if w.KeyFormat == "" && !FitsKafka(s.KeySpec().Columns) {
		s.KeyFormat = JSONFormat
	}
	if mark := c.Watermark; mark != nil {
		if s.Timestamp != "" && !mark.Column.Matches(s.Timestamp) {
			errs = append(errs, syntax.Errorf(mark.Column.Pos, "WATERMARK FOR and TIMESTAMP name different columns; leave TIMESTAMP out"))
		}
		s.Timestamp, s.GraceMs = mark.Column.Text, new(mark.Delay.Milliseconds())
	}
	if err := errors.Join(errs...); err != nil {
		return Source{}, err
	}
	if whole || env.Formats[s.KeyFormat] == nil || env.Formats[s.ValueFormat] == nil {
		if err := s.Check(env.Formats); err != nil {
			return Source{}, syntax.Errorf(c.Name.Pos, "%v", err)
		}
	}
	return s, nil
}

// FitsKafka reports whether the format KAFKA can carry the columns of a key.
func FitsKafka(key []row.Column) bool { return len(key) == 0 || len(key) == 1 && !key[0].Type.Nested() }

// With holds the properties in the WITH of a CREATE. KeyFormat is empty if it is not given.
type With struct {
	Source
	keyInValue *bool
	timeUnits  *syntax.Property
}

// InValue reports whether key columns are also written into the value.
func (w With) InValue(otherwise bool) bool {
	if w.keyInValue != nil {
		return *w.keyInValue
	}
	return otherwise
}

var propertyNames = []string{
	"KAFKA_TOPIC", "PARTITIONS", "REPLICAS", "FORMAT", "KEY_FORMAT", "VALUE_FORMAT", "VALUE_DELIMITER", "TIMESTAMP", "TIMESTAMP_FORMAT",
	"WRAP_SINGLE_VALUE", "KEY_IN_VALUE", "TIME_UNITS",
}

// ReadWith reads the properties of a CREATE. Errors are *syntax.Error, joined.
func ReadWith(c *syntax.Create) (With, error) {
	w := With{Source: Source{Name: c.Name.Text, Table: c.Table, Topic: c.Name.Text}}
	var (
		errs []error
		seen []string
		both string
	)
	for _, p := range c.With {
		name := strings.ToUpper(p.Name.Text)
		switch {
		case !slices.Contains(propertyNames, name):
			hint := cmp.Or(syntax.DidYouMean(name, propertyNames), "; there are "+strings.Join(propertyNames, ", "))
			errs = append(errs, syntax.Errorf(p.Name.Pos, "there is no property %s%s", syntax.QuoteName(p.Name.Text), hint))
		case slices.Contains(seen, name):
			errs = append(errs, syntax.Errorf(p.Name.Pos, "%s is given twice", name))
		case name == "FORMAT":
			both, seen = strings.ToUpper(p.Value), append(seen, name)
		case name == "TIME_UNITS":
			w.timeUnits, seen = &p, append(seen, name)
		default:
			if seen = append(seen, name); !w.set(name, p.Value) {
				errs = append(errs, syntax.Errorf(p.ValuePos, "%s takes %s", name, takes(name)))
			}
		}
	}
	w.KeyFormat, w.ValueFormat = cmp.Or(w.KeyFormat, both), cmp.Or(w.ValueFormat, both, JSONFormat)
	if w.TimestampFormat != "" && w.Timestamp == "" {
		errs = append(errs, syntax.Errorf(c.Name.Pos, "TIMESTAMP_FORMAT needs TIMESTAMP = 'column' beside it"))
	}
	if w.timeUnits != nil && w.ValueFormat != DebeziumFormat {
		errs = append(errs, syntax.Errorf(w.timeUnits.Name.Pos, "TIME_UNITS is only for FORMAT = 'DEBEZIUM'"))
	}
	return w, errors.Join(errs...)
}

// set sets one property, and reports whether its value is valid.
func (w *With) set(name, value string) bool {
	n, notNumber := strconv.ParseInt(value, 10, 32)
	yes, notBool := strconv.ParseBool(strings.ToLower(value))
	switch name {
	case "KAFKA_TOPIC":
		w.Topic = value
	case "PARTITIONS":
		w.Partitions = int(n)
		return notNumber == nil && n > 0
	case "REPLICAS":
		w.Replicas = int(n)
		return notNumber == nil && n > 0
	case "KEY_FORMAT":
		w.KeyFormat = strings.ToUpper(value)
	case "VALUE_FORMAT":
		w.ValueFormat = strings.ToUpper(value)
	case "VALUE_DELIMITER":
		value = cmp.Or(map[string]string{"TAB": "\t", `\T`: "\t", "SPACE": " "}[strings.ToUpper(value)], value)
		w.Delimiter, _ = utf8.DecodeRuneInString(value)
		return utf8.RuneCountInString(value) == 1
	case "TIMESTAMP":
		w.Timestamp = value
	case "TIMESTAMP_FORMAT":
		w.TimestampFormat = value
	case "WRAP_SINGLE_VALUE":
		w.Unwrapped = !yes
		return notBool == nil
	case "KEY_IN_VALUE":
		w.keyInValue = &yes
		return notBool == nil
	}
	return value != ""
}

func takes(property string) string {
	switch property {
	case "PARTITIONS", "REPLICAS":
		return "a whole number from 1 on"
	case "VALUE_DELIMITER":
		return "one character, 'TAB' or 'SPACE'"
	case "WRAP_SINGLE_VALUE", "KEY_IN_VALUE":
		return "true or false"
	}
	return "a text that is not empty"
}

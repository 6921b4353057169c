package debezium

import (
	"errors"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// ErrNoKey means that updates and deletes cannot be matched to rows.
var ErrNoKey = errors.New("its records have no key; give the table a primary key that is not deferrable and whose columns are all " +
	"captured, or set message.key.columns in the connector to columns that are unique after every row's change")

// Columns derives a table's columns from the schemas of a change event or a row, and of its key. Error: ErrNoKey.
func Columns(key, value data.Value) ([]source.Column, error) {
	if key.Tree == nil {
		return nil, ErrNoKey
	}
	after, _ := change.Row(value)
	var names []string
	members, _ := key.Tree.(data.Object)
	for _, m := range members {
		names = append(names, m.Name)
	}
	return keyed(typeOf(after.Schema).Fields, names), nil
}

// HasEvents reports whether a record is a change event, and not a plain row. It fails if the schema registry is unavailable.
func (f *Format) HasEvents(topic string, records []source.Record) (bool, error) {
	for _, r := range records {
		if b, err := f.plain(topic, r.Value); errors.Is(err, serde.ErrUnavailable) {
			return false, err
		} else if err == nil && split(b).op != "" {
			return true, nil
		}
	}
	return false, nil
}

// Infer derives a table's columns from the schema of its newest row, or else guesses them from the values of all. It returns none if
// the records have no row. It may call the schema registry.
func (f *Format) Infer(topic string, records []source.Record) (_ []source.Column, guessed bool, _ error) {
	var keys, rows [][]byte
	for _, r := range slices.Backward(records) {
		value, err := f.decode(topic, r.Value)
		if after, deleted := change.Row(value); err != nil {
			return nil, false, err
		} else if deleted || after.Tree == nil {
			continue
		}
		if r.Key == nil {
			return nil, false, ErrNoKey
		}
		key, err := f.decode(topic, r.Key)
		if err != nil {
			return nil, false, err
		}
		if value.Schema != nil {
			columns, err := Columns(key, value)
			return columns, false, err
		}
		if e := split(r.Value); e.op != "" {
			r.Value = e.after
		}
		keys, rows = append(keys, data.AppendJSON(nil, key)), append(rows, r.Value)
	}
	if len(rows) == 0 {
		return nil, false, nil
	}
	var names []string
	keyColumns, _ := format.Infer(keys) // keys that are not objects have no names
	for _, c := range keyColumns {
		names = append(names, c.Name)
	}
	columns, err := format.Infer(rows)
	return keyed(columns, names), true, err
}

// keyed marks the key columns. Where they would not tell all rows apart, as with times that differ by microseconds, the key is a
// hidden column with the record's whole key.
func keyed(columns []row.Column, key []string) (all []source.Column) {
	exact := 0
	for _, c := range columns {
		if slices.Contains(key, c.Name) && c.Type.Kind != row.Timestamp && c.Type.Kind != row.Time {
			exact++
		}
	}
	natural := exact > 0 && exact == len(key)
	for _, c := range columns {
		all = append(all, source.Column{Column: c, Key: natural && slices.Contains(key, c.Name)})
	}
	if natural || len(all) == 0 {
		return all
	}
	whole := row.Column{Name: source.RowKey, Type: row.Of(row.Varchar)}
	return append(all, source.Column{Column: whole, Key: true, OnlyInKey: true, Hidden: true})
}

var logicalKinds = map[string]row.Kind{
	data.NameDate: row.Date, data.NameDays: row.Date, data.NameJSON: row.JSON,
	data.NameTime: row.Time, data.NameMilliTime: row.Time, data.NameMicroTime: row.Time, data.NameNanoTime: row.Time,
	data.NameTimestamp: row.Timestamp, data.NameMilliTimestamp: row.Timestamp, data.NameMicroTimestamp: row.Timestamp,
	data.NameNanoTimestamp: row.Timestamp, data.NameZonedTimestamp: row.Timestamp,
	change.NameNumericText: row.Numeric, data.NameUUID: row.Varchar,
}

var postgresTypes = map[string]string{
	data.NameTimestamp: "timestamp", data.NameMilliTimestamp: "timestamp", data.NameMicroTimestamp: "timestamp",
	data.NameNanoTimestamp: "timestamp", data.NameUUID: "uuid",
}

var plainKinds = map[data.Type]row.Kind{
	data.TypeInt8: row.Int, data.TypeInt16: row.Int, data.TypeInt32: row.Int, data.TypeInt64: row.BigInt,
	data.TypeFloat32: row.Double, data.TypeFloat64: row.Double, data.TypeBoolean: row.Boolean,
	data.TypeString: row.Varchar, data.TypeBytes: row.Bytes, data.TypeStruct: row.Struct,
}

func typeOf(s *data.Schema) row.Type {
	switch {
	case s == nil:
		return row.Of(row.Varchar)
	case logicalKinds[s.Name] != row.Unknown:
		t := row.Type{Kind: logicalKinds[s.Name], Postgres: postgresTypes[s.Name]}
		t.Micros = micros.IsTime(t) && s.Name != data.NameTime && s.Name != data.NameTimestamp // time.precision.mode=connect truncates
		return t
	case s.Name == data.NameDecimal:
		return decimalType(s)
	case s.Type == data.TypeArray:
		return row.ArrayOf(typeOf(s.Element))
	case s.Type == data.TypeMap:
		return row.MapOf(typeOf(s.Element))
	}
	t := row.Of(plainKinds[s.Type])
	for _, f := range s.Fields {
		t.Fields = append(t.Fields, row.Column{Name: f.Name, Type: fieldType(f.Schema)})
	}
	return t
}

func decimalType(s *data.Schema) row.Type {
	precision, _ := strconv.Atoi(s.Parameters[data.ParameterPrecision]) // 0 if it is missing
	scale, err := strconv.Atoi(s.Parameters[data.ParameterScale])
	if err != nil || precision < 1 || precision > row.MaxPrecision || scale < 0 || scale > precision {
		return row.Of(row.Numeric)
	}
	return row.Type{Kind: row.Decimal, Precision: precision, Scale: scale}
}

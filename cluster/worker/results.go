package worker

import (
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// result describes a topic that SQL writes. It returns nil for other topics, and on a node without SQL.
func (w *Worker) result(topic string) *statements.Output {
	if w.ports.Result == nil {
		return nil
	}
	return w.ports.Result(topic)
}

// rowsFor is runner.Attempt.Rows for a task, whose Services learn what its readers leave out. Converters that the user has set take
// precedence over the types of SQL's results.
func (w *Worker) rowsFor(s *setup, t connect.Task) func(topic string) runner.RowReader {
	describe := func(topic string) (*statements.Output, error) { return w.result(topic), nil }
	if s.readsDeclarations() {
		describe = func(topic string) (*statements.Output, error) { return w.declaration(s.owner, topic) }
	} else if !s.plugin.Tables || s.config[keyKeyConverter] != "auto" || s.config[keyValueConverter] != "auto" {
		return nil
	} else if s.readsOwnTopics() {
		describe = w.ownTopic
	}
	type known struct {
		of   *statements.Output
		read runner.RowReader
	}
	byTopic := map[string]known{}
	if services, ok := t.Services.(*iceberg.Services); ok {
		services.LeavesOut = func(topic string, key, value []byte) bool {
			r := byTopic[topic].of
			return r != nil && (r.Covers != nil && !r.Covers(value) || r.Rounds != nil && r.Rounds(key, value))
		}
	}
	return func(topic string) runner.RowReader {
		r, err := describe(topic)
		if err != nil {
			return func(_, _ []byte, _ []record.Header) (k, v data.Value, _ bool, _ error) { return k, v, false, err }
		} else if r == nil {
			delete(byTopic, topic)
			return nil
		}
		if byTopic[topic].of != r {
			byTopic[topic] = known{r, rowReader(r)}
		}
		return byTopic[topic].read
	}
}

// rowReader gives the key the key columns, and the value all columns.
func rowReader(r *statements.Output) runner.RowReader {
	if r.Err != nil {
		return func(_, _ []byte, _ []record.Header) (k, v data.Value, _ bool, err error) {
			return k, v, false, fmt.Errorf("%w: this node cannot read the results of SQL in the topic: %w", serde.ErrUnusable, r.Err)
		}
	}
	columns, keySchema, valueSchema := r.Reader.Columns, &data.Schema{Type: data.TypeStruct}, &data.Schema{Type: data.TypeStruct}
	for _, c := range columns {
		f := data.Field{Name: c.Name, Schema: schemaOf(c.Type)}
		valueSchema.Fields = append(valueSchema.Fields, f)
		if c.Key {
			keySchema.Fields = append(keySchema.Fields, f)
		}
	}
	return func(key, value []byte, headers []record.Header) (k, v data.Value, dayFirst bool, err error) {
		values, dayFirst, err := r.Reader.ReadNoting(key, value, headers)
		if err != nil {
			return k, v, false, err
		}
		var keys, all data.Object
		for i, c := range columns {
			m := data.Member{Name: c.Name, Value: treeOf(c.Type, values[i])}
			all = append(all, m)
			if c.Key {
				keys = append(keys, m)
			}
		}
		if key != nil && keys != nil {
			k = data.Value{Schema: keySchema, Tree: keys}
		}
		if value != nil {
			v = data.Value{Schema: valueSchema, Tree: all}
		}
		return k, v, dayFirst, nil
	}
}

var scalarSchemas = map[row.Kind]data.Schema{
	row.Boolean: {Type: data.TypeBoolean}, row.Int: {Type: data.TypeInt32}, row.BigInt: {Type: data.TypeInt64},
	row.Double: {Type: data.TypeFloat64}, row.Varchar: {Type: data.TypeString}, row.Unknown: {Type: data.TypeString},
	row.Bytes: {Type: data.TypeBytes}, row.Date: {Type: data.TypeInt32, Name: data.NameDate, Version: 1},
	row.Time:      {Type: data.TypeInt32, Name: data.NameTime, Version: 1},
	row.Timestamp: {Type: data.TypeInt64, Name: data.NameTimestamp, Version: 1},
	row.Array:     {Type: data.TypeArray}, row.Struct: {Type: data.TypeStruct},
	row.Map:  {Type: data.TypeMap, Key: &data.Schema{Type: data.TypeString}},
	row.JSON: {Type: data.TypeString, Name: data.NameJSON, Version: 1}, row.Interval: {Type: data.TypeString},
	row.Numeric: {Type: data.TypeStruct, Name: "io.debezium.data.VariableScaleDecimal", Version: 1, Fields: []data.Field{
		{Name: "scale", Schema: &data.Schema{Type: data.TypeInt32}}, {Name: "value", Schema: &data.Schema{Type: data.TypeBytes}},
	}},
}

func schemaOf(t row.Type) *data.Schema {
	if t.Kind == row.Decimal {
		s := data.DecimalSchema(t.Scale, true)
		s.Parameters[data.ParameterPrecision] = strconv.Itoa(t.Precision)
		return s
	}
	s := scalarSchemas[t.Kind]
	s.Optional = true
	if t.Element != nil {
		s.Element = schemaOf(*t.Element)
	}
	for _, f := range t.Fields {
		s.Fields = append(s.Fields, data.Field{Name: f.Name, Schema: schemaOf(f.Type)})
	}
	return &s
}

func treeOf(t row.Type, v row.Value) any {
	if !v.Set {
		return nil
	}
	switch t.Kind {
	case row.Boolean:
		return v.True()
	case row.Int:
		return int32(max(math.MinInt32, min(v.Int(), math.MaxInt32)))
	case row.BigInt:
		return v.Int()
	case row.Double:
		return v.Float()
	case row.Decimal:
		return data.Decimal{Unscaled: v.Unscaled(), Scale: t.Scale}
	case row.Numeric:
		return variableScaleTree(v)
	case row.Interval:
		return string(row.AppendText(nil, t, v))
	case row.Bytes:
		return []byte(v.Text)
	case row.Date:
		return time.Unix(v.Int()*24*60*60, 0).UTC()
	case row.Time, row.Timestamp:
		return time.UnixMilli(v.Int()).Add(time.Duration(v.SubMillis()) * time.Microsecond).UTC()
	case row.Array, row.Map, row.Struct:
		return nestedTree(t, v.Parts())
	}
	return v.Text
}

// variableScaleTree returns a NUMERIC as its scale and its digits in two's complement.
func variableScaleTree(v row.Value) data.Object {
	_, fraction, _ := strings.Cut(v.Text, ".")
	n := v.Unscaled()
	digits := make([]byte, n.BitLen()/8+1)
	if n.Sign() < 0 {
		n.Add(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(digits))))
	}
	return data.Object{{Name: "scale", Value: int32(len(fraction))}, {Name: "value", Value: n.FillBytes(digits)}}
}

func nestedTree(t row.Type, parts row.Row) any {
	elements, entries, members := []any{}, data.Map{}, data.Object{}
	for i, part := range parts {
		switch {
		case t.Kind == row.Array:
			elements = append(elements, treeOf(*t.Element, part))
		case t.Kind == row.Struct:
			members = append(members, data.Member{Name: t.Fields[i].Name, Value: treeOf(t.Fields[i].Type, part)})
		case i%2 == 1:
			entries = append(entries, data.Entry{Key: parts[i-1].Text, Value: treeOf(*t.Element, part)})
		}
	}
	switch t.Kind {
	case row.Array:
		return elements
	case row.Struct:
		return members
	}
	return entries
}

package schemaconvert_test

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func numeric(precision, scale int) *data.Schema {
	s := data.DecimalSchema(scale, true)
	if precision > 0 {
		s.Parameters[data.ParameterPrecision] = strconv.Itoa(precision)
	}
	return s
}

func decimal(text string) data.Decimal {
	d, _ := data.ParseDecimal(text)
	return d
}

// column is a row with one.
func column(s *data.Schema, tree any) data.Value {
	return data.Value{
		Schema: &data.Schema{Type: data.TypeStruct, Fields: []data.Field{{Name: "c", Schema: s}}}, Tree: data.Object{{Name: "c", Value: tree}},
	}
}

// exactly tells apart what == and JSON do not: NaN, -0, null and empty, the Go type.
func exactly(tree any) string {
	switch tree := tree.(type) {
	case data.Object:
		return "{" + exactly(tree[0].Value) + "}"
	case []any:
		text := "["
		for _, element := range tree {
			text += exactly(element) + ","
		}
		return text + "]"
	}
	return fmt.Sprintf("%T(%[1]v)", tree)
}

type extremes struct {
	schema *data.Schema
	trees  []any
}

func extremeValues() []extremes {
	of := func(t data.Type, name string, trees ...any) extremes {
		return extremes{&data.Schema{Type: t, Name: name, Optional: true}, trees}
	}
	day := func(n int64) time.Time { return time.Unix(n*24*60*60, 0).UTC() }
	milli := func(n int64) time.Time { return time.UnixMilli(n).UTC() }
	nines, minusZero := strings.Repeat("9", 35), math.Copysign(0, -1)
	return []extremes{
		of(data.TypeFloat64, "", 0.0, minusZero, math.NaN(), math.Inf(1), math.Inf(-1), math.MaxFloat64, 5e-324, 0.1, 1e22),
		of(data.TypeFloat32, "", float32(0), float32(minusZero), float32(math.NaN()), float32(math.Inf(1)), float32(math.Inf(-1)),
			float32(math.MaxFloat32), float32(1e-45), float32(0.1)),
		of(data.TypeInt8, "", int8(0), int8(math.MinInt8)),
		of(data.TypeInt16, "", int16(0), int16(math.MinInt16), int16(math.MaxInt16)),
		of(data.TypeInt64, "", int64(0), int64(math.MinInt64), int64(math.MaxInt64)),
		of(data.TypeBoolean, "", false),
		of(data.TypeString, "", "", "\x00\ufffd", "null"),
		of(data.TypeString, data.NameJSON, "", "null"),
		of(data.TypeString, data.NameZonedTimestamp, "infinity"),
		of(data.TypeBytes, "", []byte{}, []byte{0, 0xff}),
		of(data.TypeInt32, data.NameDays, int32(0), int32(math.MinInt32), int32(math.MaxInt32)),
		of(data.TypeInt32, data.NameDate, day(0), day(math.MinInt32), day(math.MaxInt32), day(-719163)),
		of(data.TypeInt32, data.NameTime, milli(0), milli(24*60*60*1000), milli(-1)),
		of(data.TypeInt64, data.NameTimestamp, milli(0), milli(-1), milli(math.MinInt64), milli(math.MaxInt64)),
		of(data.TypeInt64, data.NameMicroTimestamp, int64(0), int64(math.MinInt64), int64(math.MaxInt64)),
		of(data.TypeInt64, data.NameMicroTime, int64(0), int64(-838*3600e6), int64(24*3600e6)),
		{numeric(65, 30), []any{decimal(nines + "." + nines[:30]), decimal("-" + nines + "." + nines[:30]), decimal("0e-30"), decimal("1e-30")}},
		{numeric(65, 0), []any{decimal(nines + nines[:30]), decimal("-1e64"), decimal("0")}},
		{numeric(0, 0), []any{decimal(nines + nines[:30])}},
	}
}

// Goal: extreme values come back as they were, and null never becomes zero or empty; only JSON Schema rejects some, as an error
// of the record. Method: each as a column, in arrays beside null, in an array of arrays, and alone.
func TestValuesArriveUnchanged(t *testing.T) {
	eachLanguage(t, func(t *testing.T, r *registry, name string) {
		c := r.converter(t, name)
		for i, e := range extremeValues() {
			list := &data.Schema{Type: data.TypeArray, Optional: true, Element: e.schema}
			lists := &data.Schema{Type: data.TypeArray, Optional: true, Element: list}
			for _, tree := range e.trees {
				for topic, values := range [][]data.Value{
					{column(e.schema, tree), column(e.schema, nil)},
					{column(list, []any{nil, tree, nil}), column(list, []any{nil}), column(list, []any{}), column(list, nil)},
					{column(lists, []any{nil, []any{}, []any{nil, tree}})},
					{{Schema: e.schema, Tree: tree}},
				} {
					for _, v := range values {
						want := exactly(v.Tree)
						b, err := c.Append(nil, fmt.Sprint(i, "-", topic), v)
						if name == "json-schema" && (strings.Contains(want, "NaN") || strings.Contains(want, "Inf")) {
							if !strings.Contains(fmt.Sprint(err), "no NaN") || errors.Is(err, serde.ErrUnusable) {
								t.Errorf("%s: %v", want, err)
							}
						} else if got, readErr := c.Decode("", b); err != nil || readErr != nil || exactly(got.Tree) != want {
							t.Errorf("%s comes back as %s: %v, %v", want, exactly(got.Tree), err, readErr)
						}
					}
				}
			}
		}
	})
}

// Goal: what a format cannot hold is an error of the record that names the field. Method: a table; then -0 after an integer.
func TestValuesAreNotBent(t *testing.T) {
	eachLanguage(t, func(t *testing.T, r *registry, name string) {
		c, text := r.converter(t, name), &data.Schema{Type: data.TypeString}
		texts := &data.Schema{Type: data.TypeArray, Element: text}
		for i, v := range []data.Value{
			column(text, "caf\xe9"), column(texts, []any{"\xff"}), column(texts, []any{nil}), column(texts, nil),
			column(numeric(9, 2), decimal("0.001")), column(&data.Schema{Type: data.TypeInt16}, int32(1<<15)),
		} {
			if _, err := c.Append(nil, fmt.Sprint(i), v); !strings.Contains(fmt.Sprint(err), `"c"`) || errors.Is(err, serde.ErrUnusable) {
				t.Errorf("%s: %v", exactly(v.Tree), err)
			}
		}
		_, firstErr := through(c, data.Value{Tree: column(nil, int64(1)).Tree})
		got, err := through(c, data.Value{Tree: column(nil, math.Copysign(0, -1)).Tree})
		if firstErr != nil || (err != nil) != (name == "protobuf") || err == nil && !strings.HasSuffix(got, "-0.0}") {
			t.Errorf("-0 without a schema: %s, %v, %v", got, firstErr, err)
		}
	})
}

// Goal: no change of a decimal's precision or scale stops a source, each record keeps its value, and its schema has room for it. Method:
// a column that is altered, with its largest value each time, by a new converter as after a restart; all is read at the end.
func TestDecimalsChange(t *testing.T) {
	eachLanguage(t, func(t *testing.T, r *registry, name string) {
		var records [][]byte
		steps := [][2]int{{9, 2}, {12, 2}, {12, 4}, {20, 6}, {30, 1}, {5, 0}, {9, 2}, {0, 8}, {0, 10}, {100, 10}, {0, 12}}
		largest := func(step [2]int) data.Decimal {
			return decimal(strings.Repeat("9", max(step[0]-step[1], 1)) + "." + strings.Repeat("9", step[1]))
		}
		for _, step := range steps {
			b, err := r.converter(t, name).Append(nil, "t", column(numeric(step[0], step[1]), largest(step)))
			if err != nil {
				t.Fatalf("numeric%v: %v", step, err)
			}
			records = append(records, b)
		}
		for i, b := range records {
			v, err := r.converter(t, "auto").Decode("t", b)
			if err != nil {
				t.Fatal(err)
			}
			read := v.Member(0).Tree.(data.Decimal)
			got, _ := read.Rescaled(steps[i][1])
			precision, err := strconv.Atoi(v.Member(0).Schema.Parameters[data.ParameterPrecision])
			if got.String() != largest(steps[i]).String() || err == nil && precision < len(read.Unscaled.String()) {
				t.Errorf("numeric%v: %s with %s", steps[i], read, schemaText(v.Schema))
			}
		}
	})
}

// Goal: records of Avro that only Confluent's rules accept are read, without what is invalid in their schema. Method: a hyphen in the
// namespace, a decimal without precision, and a default of another type.
func TestLenientAvro(t *testing.T) {
	r := newRegistry()
	_, err := r.Register(t.Context(), "t-value", schema.Schema{Type: schema.Avro, Text: `{"type":"record","name":"R","namespace":"a-b",
		"fields":[{"name":"c","default":0,"type":{"type":"bytes","logicalType":"decimal","scale":2}}]}`})
	got, readErr := r.converter(t, "avro").Decode("t", []byte{0, 0, 0, 0, 1, 2, 7})
	if err != nil || readErr != nil || exactly(got.Tree) != "{[]uint8([7])}" {
		t.Error(exactly(got.Tree), err, readErr)
	}
}

//go:build integration

package foreign

import (
	"bytes"
	"encoding/json"
	"math"
	"math/rand/v2"
	"strconv"
	"time"
)

// doc is an object of JSON. It is written in the order of its names.
type doc = map[string]any

// sampler makes the records that transforms are compared on.
type sampler struct{ *rand.Rand }

// column is a field with its schema, as Kafka's JSON converter has it, and a way to draw values.
type column struct {
	name   string
	schema doc
	draw   func() any
}

func oneOf(s sampler, choices ...any) func() any {
	return func() any { return choices[s.IntN(len(choices))] }
}

func typed(name string) doc { return doc{"type": name, "optional": false} }

func logical(typ, name string) doc {
	return doc{"type": typ, "optional": false, "name": "org.apache.kafka.connect.data." + name, "version": 1}
}

func with(d doc, key string, value any) doc {
	d[key] = value
	return d
}

func (s sampler) nullable(c column) column {
	draw := c.draw
	c.schema["optional"], c.draw = true, func() any {
		if s.IntN(4) == 0 {
			return nil
		}
		return draw()
	}
	return c
}

func structOf(name, schemaName string, columns ...column) column {
	var fields []any
	for _, c := range columns {
		fields = append(fields, with(c.schema, "field", c.name))
	}
	return column{name, doc{"type": "struct", "optional": false, "name": schemaName, "fields": fields}, func() any {
		value := doc{}
		for _, c := range columns {
			value[c.name] = c.draw()
		}
		return value
	}}
}

func (s sampler) text() any {
	return oneOf(s, "", "Ada", " two  words ", "Zoë 東京 🚀", `a "quote" and \ back`,
		"line\nbreak\ttab\x00", "null", "TRUE", "$1 ${topic}", "[1,2]")()
}

func (s sampler) millis() any {
	return oneOf(s, 0, 86_399_999, 1_709_164_800_000, -1, -301_233_600_000, 1_735_603_200_000+s.Int64N(2e8), s.Int64N(4e12), s.Int64N(4e12))()
}

func (s sampler) when() any {
	at := time.UnixMilli(s.Int64N(4e12)).In(time.FixedZone("", (s.IntN(5)-2)*5400))
	iso := at.Format("2006-01-02T15:04:05.000Z07:00")
	return oneOf(s, iso, iso, iso, at.Format(time.DateOnly), at.Format("2006-1-2T3:4:5"), "2023-02-30T10:00:00.000Z", "soon", "")()
}

func (s sampler) scalars() []column {
	number := func(text string) any { return json.Number(text) }
	price := with(logical("bytes", "Decimal"), "parameters", doc{"scale": oneOf(s, "2", "2", "0", "9")()})
	huge := []byte{0x7f, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10}
	return []column{
		{"id", typed("int64"), func() any {
			return oneOf(s, 0, -1, 300, math.MaxInt64, math.MinInt64, 1<<32, s.Int64N(2e9), s.Int64N(2e15))()
		}},
		{"small", typed("int8"), oneOf(s, 0, 1, -128, 127, 42)},
		s.nullable(column{"rank", with(typed("int16"), "default", 7), oneOf(s, 0, 256, -32768, 999)}),
		{"ratio", typed("float"), oneOf(s, number("0.0"), 0.1, -2.5, 1e10, 3.4e38, 1.5e-5, 16777216.5)},
		{"score", typed("double"), oneOf(s, number("1.0"), 0.5, -0.001, 1234567.875, 12345678.9, 1e300, number("-1.0E19"),
			3e9+0.5, 2.5e-7, 300.99)},
		{"active", typed("boolean"), oneOf(s, true, false)},
		{"name", with(typed("string"), "doc", "what it is called"), s.text},
		s.nullable(column{"note", with(typed("string"), "default", "none"), s.text}),
		{"digits", typed("string"), oneOf(s, "12", "-128", "+7", "300", " 5 ", "1.5", ".5e3", "2f", "1e400", "NaN", "-Infinity", "inf", "1_0",
			"0x10", "0x1p4", "", "true", "9223372036854775808")},
		{"when", typed("string"), s.when},
		s.nullable(column{"blob", typed("bytes"), oneOf(s, []byte{}, []byte{0, 255, 10}, []byte("text"))}),
		s.nullable(column{"price", price, oneOf(s, []byte{0}, []byte{5}, []byte{0x30, 0x39}, []byte{0xcf, 0xc7}, huge)}),
		{"day", logical("int32", "Date"), oneOf(s, 0, 19782, -3000, 24000)},
		{"clock", logical("int32", "Time"), oneOf(s, 0, 45_296_789, 86_399_999)},
		s.nullable(column{"at", logical("int64", "Timestamp"), s.millis}),
	}
}

func (s sampler) order() column {
	geo := structOf("geo", "Geo", column{"lat", typed("double"), oneOf(s, 52.52, -33.9)}, s.nullable(column{"by", typed("string"), s.text}))
	address := structOf("address", "Address", column{"zip", typed("int32"), oneOf(s, 10115, 0)}, s.nullable(geo),
		column{"a.b", typed("string"), s.text}, column{"q`.r", typed("boolean"), oneOf(s, true, false)},
		s.nullable(column{"land", with(typed("string"), "default", "DE"), s.text}))
	columns := append(s.scalars(), s.nullable(address),
		column{"tags", with(typed("array"), "items", with(typed("string"), "optional", true)), func() any {
			return []any{s.text(), nil, s.text()}[:s.IntN(4)]
		}})
	if s.IntN(3) == 0 {
		attrs := with(with(typed("map"), "keys", typed("string")), "values", typed("int32"))
		columns = append(columns, column{"attrs", attrs, oneOf(s, doc{}, doc{"a": 1, `b"`: -2})})
	}
	if s.IntN(4) == 0 {
		columns = append(columns, column{"address.zip", typed("int32"), oneOf(s, 1, 2)})
	}
	if s.IntN(8) == 0 {
		columns = columns[s.IntN(8):]
	}
	order := structOf("", "Order", columns...)
	order.schema["optional"], order.schema["version"], order.schema["parameters"] = s.IntN(4) == 0, 3, doc{"owner": "sales"}
	return order
}

// changed is an envelope of Debezium, or the tombstone after one.
func (s sampler) changed() doc {
	row := func(name string) column {
		c := structOf(name, "db.public.items.Value", column{"id", typed("int64"), oneOf(s, 1, 2, 3)},
			column{"kind", typed("string"), oneOf(s, "books", "toys")}, s.nullable(column{"note", with(typed("string"), "default", "none"), s.text}))
		c.schema["optional"] = true
		return c
	}
	source := structOf("source", "Source", column{"db", typed("string"), s.text}, column{"table", typed("string"), oneOf(s, "items")},
		column{"ts_ms", typed("int64"), s.millis}, s.nullable(column{"lsn", typed("int64"), oneOf(s, 24023128, 7)}))
	envelope := structOf("", "db.public.items.Envelope", row("before"), row("after"), source,
		column{"op", typed("string"), oneOf(s, "r", "c", "u", "u", "d", "d", "t")}, s.nullable(column{"ts_ms", typed("int64"), s.millis}))
	value := envelope.draw().(doc)
	if op := value["op"]; op != "u" && op != "d" {
		value["before"] = nil
	}
	if op := value["op"]; op == "d" || op == "t" {
		value["after"] = nil
	}
	if s.IntN(6) == 0 {
		return doc{"schema": nil, "payload": nil}
	}
	return doc{"schema": envelope.schema, "payload": value}
}

func described(c column) doc { return doc{"schema": c.schema, "payload": c.draw()} }
func bare(c column) doc      { return doc{"schema": nil, "payload": c.draw()} }

func (s sampler) value(n int) doc {
	scalars := s.scalars()
	scalar := scalars[n/10%len(scalars)]
	switch n % 10 {
	case 0, 1, 2:
		return described(s.order())
	case 3, 4:
		return bare(s.order())
	case 5, 6:
		return described(scalar)
	case 7:
		return bare(scalar)
	case 8:
		return s.changed()
	}
	return oneOf(s, doc{"schema": nil, "payload": nil}, doc{"schema": with(s.order().schema, "optional", true), "payload": nil},
		doc{"schema": nil, "payload": doc{}}, doc{"schema": nil, "payload": []any{1, "a"}}, doc{"schema": nil, "payload": s.when()},
		doc{"schema": nil, "payload": doc{"": doc{"": 1, "e": doc{}}, "id": nil, "address": "none", "name": doc{"first": s.text()}}})().(doc)
}

// sampleRecords is 500 lines of JSON. Those with an offset are a sink's.
func sampleRecords() ([]byte, error) {
	s := sampler{rand.New(rand.NewPCG(21, 500))}
	var out bytes.Buffer
	for n := range 500 {
		id := column{"id", typed("int64"), oneOf(s, 1, 1_700_000_000_000)}
		key := structOf("", "Key", id, structOf("shop", "Shop", column{"name", typed("string"), s.text}))
		r := doc{
			"topic": oneOf(s, "orders", "orders-eu", "Orders", "logs", "a_1")(), "value": s.value(n),
			"key":     oneOf(s, described(key), bare(key), described(column{"", typed("string"), s.text}), doc{"schema": nil, "payload": nil})(),
			"headers": []any{[]any{"über", nil}, []any{"trace", "t" + strconv.Itoa(n%3)}, []any{"n", ""}, []any{"trace", "again"}}[:s.IntN(5)],
		}
		if n%10 == 8 {
			r["topic"] = "db.public.items"
		}
		if s.IntN(8) > 0 {
			r["time"] = s.Int64N(4e12)
		}
		if kind := s.IntN(4); kind > 0 {
			if r["partition"] = s.IntN(3); kind > 1 {
				r["offset"] = n
			}
		}
		if err := json.NewEncoder(&out).Encode(r); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}

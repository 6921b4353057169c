package schemaformat_test

import (
	"encoding/json"
	"testing"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/jsonschema"
)

const jsonOrder = `{"type":"object","required":["orderId"],"properties":{
	"orderId":{"type":"integer","minimum":1},
	"at":{"type":"string","format":"date-time"},
	"unit price":{"oneOf":[{"type":"null"},{"type":"number"}]},
	"to":{"$ref":"#/definitions/address"},
	"tags":{"type":"object","additionalProperties":{"type":"array","items":{"type":["integer","number"]}}},
	"state":{"enum":["new"]},
	"parent":{"$ref":"#"}},
	"definitions":{"address":{"allOf":[{"properties":{"zip":{"type":"string"}}},{"properties":{"city":{"type":"string"}}}]}}}`

// Goal: rows and the typed serde read each other, and someone else's schema is kept to the letter. Method: one schema, both ways.
func TestJSONOfSomebodyElse(t *testing.T) {
	w := newWorld(t)
	typed := jsonschema.Of[json.RawMessage](w, jsonOrder)
	b, err := typed.Append(nil, topic, json.RawMessage(`{"orderId":1,"at":"2024-01-02T01:00:00+01:00","to":{"zip":"z"}}`))
	w.must(err)
	w.looksUp("JSON_SR", "orderId BIGINT, at TIMESTAMP, `unit price` DOUBLE, `to` STRUCT<zip VARCHAR, city VARCHAR>, "+
		"tags MAP<VARCHAR, ARRAY<DOUBLE>>, state VARCHAR")
	w.reads("JSON_SR", "orderid INT, at TIMESTAMP", string(b), `{"orderid":1,"at":"2024-01-02T00:00:00.000"}`)
	record := w.written("JSON_SR", "ORDERID INT, at TIMESTAMP, `unit price` DECIMAL(3,2), `to` STRUCT<zip VARCHAR>, more INT",
		`{"orderId":1,"at":0,"unit price":1.5,"more":2}`)
	got, err := typed.Decode([]byte(record), topic)
	if err != nil || string(got) != `{"orderId":1,"at":"1970-01-01T00:00:00.000Z","unit price":1.50,"more":2}` || w.newest().Number != 1 {
		t.Errorf("%s, %v", got, err)
	}
	w.miswrites("JSON_SR", "orderId INT", `{"orderId":0}`, "the rule /properties/orderId/minimum")
	w.miswrites("JSON_SR", "orderId INT, state VARCHAR", `{"orderId":1,"state":"secret"}`, "the rule /properties/state/enum")
	w.miswrites("JSON_SR", "state VARCHAR", `{}`, "the field orderId is required")
}

// Goal: what is written is valid by its derived schema. Method: the typed serde, which validates, writes the payload again.
func TestJSONForSomebodyElse(t *testing.T) {
	w := newWorld(t)
	record := w.written("JSON_SR", allTypes, `{"z":true,"f":1,"d":1.5,"b":"YQ==","day":1,"at":1,"l":[null],"m":{"a":1},"o":{"l":[{}]}}`)
	b, err := jsonschema.Of[json.RawMessage](w, w.newest().Text).Append(nil, topic, json.RawMessage(record[5:]))
	if err != nil || string(b) != record {
		t.Errorf("%q, %v; want %q", b, err, record)
	}
}

// Goal: references are resolved, and a schema that only holds itself gives the cause. Method: two schemas.
func TestJSONReferences(t *testing.T) {
	w := newWorld(t)
	_, err := w.Register(t.Context(), "day", schema.Schema{Type: schema.JSON, Text: `{"type":"string","format":"date"}`})
	w.must(err)
	w.given(schema.JSON, `{"properties":{"day":{"$ref":"day.json"}}}`, schema.Reference{Name: "day.json", Subject: "day", Number: 1})
	w.looksUp("JSON_SR", "day DATE")
	if _, ok, err := w.format("AVRO").Lookup(t.Context(), "t", false); ok || err != nil {
		t.Errorf("as AVRO: %t, %v", ok, err)
	}
	w = newWorld(t)
	w.given(schema.JSON, `{"type":"array","items":{"$ref":"#"}}`)
	_, _, err = w.format("JSON_SR").Lookup(t.Context(), "t", false)
	w.refused(err, "holds itself")
}

package schemajson

// Under a schema, PostgreSQL's infinite dates and timestamps are Debezium's large numbers, whose text would pass for a real date. They
// become the words that a timestamptz and JSON without a schema have:
//
//	{"due":"5881580-07-11"} → {"due":"infinity"}

import (
	"bytes"
	"encoding/json"

	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const dayMs = 24 * 60 * 60 * 1000

// withInfinities returns the tree of a value with those words. It changes containers in place.
func withInfinities(v data.Value) any {
	switch tree := v.Tree.(type) {
	case string: // a time with a zone has the words already
	case data.Object:
		for i := range tree {
			tree[i].Value = withInfinities(v.Member(i))
		}
	case data.Map:
		for i := range tree {
			tree[i].Value = withInfinities(v.Element(tree[i].Value))
		}
	case []any:
		for i := range tree {
			tree[i] = withInfinities(v.Element(tree[i]))
		}
	default:
		if t, ok := v.Time(); ok && isInfinite(t.UnixMilli()) {
			if t.Unix() < 0 {
				return "-infinity"
			}
			return "infinity"
		}
	}
	return v.Tree
}

// isInfinite also knows Debezium's number of microseconds in a field of milliseconds.
func isInfinite(ms int64) bool {
	return row.IsInfinite(row.Date, row.FromInt(ms/dayMs)) ||
		row.IsInfinite(row.Timestamp, row.FromInt(ms)) || row.IsInfinite(row.Timestamp, row.FromInt(ms/1000))
}

// infinityTexts has the JSON of the large numbers as dates and timestamps, and that of their words.
var infinityTexts = []struct{ text, word string }{
	{`"5881580-07-11"`, `"infinity"`}, {`"294247-01-10T04:00:25.2"`, `"infinity"`}, {`"294247-01-10T04:00:25.2Z"`, `"infinity"`},
	{`"-5877641-06-23"`, `"-infinity"`}, {`"-290308-12-21T19:59:27.6"`, `"-infinity"`}, {`"-290308-12-21T19:59:27.6Z"`, `"-infinity"`},
}

// KeyWithInfinities gives the words to the key of a captured row, whose converter may lack the schema that the row has. A text that the
// row has too is a real one. rowJSON is nil for a tombstone.
func KeyWithInfinities(key, rowJSON []byte) []byte {
	if !hasLongYear(key) {
		return key
	}
	for _, i := range infinityTexts {
		if bytes.Contains(key, []byte(i.text)) && !sharesField(key, rowJSON, i.text) {
			key = bytes.ReplaceAll(key, []byte(":"+i.text), []byte(":"+i.word))
		}
	}
	return key
}

// hasLongYear rules out nearly all keys in one pass: each of infinityTexts has at least six digits before "-MM-".
func hasLongYear(key []byte) bool {
	digits := 0
	for i, c := range key {
		switch {
		case '0' <= c && c <= '9':
			digits++
		case c == '-' && digits >= 6 && i+3 < len(key) && key[i+3] == '-':
			return true
		default:
			digits = 0
		}
	}
	return false
}

// sharesField reports whether two JSON objects have this value under the same name.
func sharesField(a, b []byte, value string) bool {
	var x, y map[string]json.RawMessage
	if json.Unmarshal(a, &x) != nil || json.Unmarshal(b, &y) != nil {
		return false
	}
	for name := range x {
		if string(x[name]) == value && string(y[name]) == value {
			return true
		}
	}
	return false
}

package transform_test

import (
	"math"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// Goal: ms-types names the columns whose values are unchanged. Method: transforms of a row, and of its envelope.
func TestTypesHeader(t *testing.T) {
	const both = `{"b":"bytes","f":"float"}`
	row := data.Object{{Name: "b", Value: []byte{1}}, {Name: "f", Value: math.NaN()}, {Name: "hex", Value: "cafe"}}
	for line, want := range map[string]string{
		"Unwrap":                 both,
		"MaskField ; fields=hex": both,
		"ReplaceField ; exclude=b ; renames=hex:b": `{"f":"float"}`,
		"ReplaceField ; renames=f:b,b:f":           `{"b":"float","f":"bytes"}`,
	} {
		headers := []record.Header{{Key: change.HeaderTypes, Value: []byte(both)}}
		r := connect.Record{Topic: "t", Value: data.Value{Tree: row}, Headers: headers}
		if line == "Unwrap" {
			r.Value.Tree = data.Object{{Name: "before"}, {Name: "after", Value: row}, {Name: "op", Value: "c"}}
		}
		_, err := chainOf(t, line).Apply(&r)
		var got string
		for _, h := range r.Headers {
			got += string(h.Value)
		}
		if err != nil || got != want || string(headers[0].Value) != both {
			t.Errorf("%s: got %s, %v, want %s", line, got, err, want)
		}
	}
}

// Goal: ms-types follows base64 that a sink renames, and not text that equals it. Method: the row is parsed JSON.
func TestTypesHeaderOfRenamedText(t *testing.T) {
	for line, want := range map[string]string{
		"ReplaceField ; renames=b:pic":               `{"b":"bytes","pic":"bytes"}`,
		"ReplaceField ; renames=b:empty":             `{"b":"bytes","empty":"bytes"}`,
		"ReplaceField ; exclude=b ; renames=t:empty": `{"b":"bytes"}`,
		"ReplaceField ; renames=b:t,t:b":             `{"t":"bytes"}`,
		"ReplaceField ; renames=same:other":          `{"b":"bytes"}`,
		"ReplaceField ; exclude=b ; renames=t:b":     "",
	} {
		tree, err := data.ParseJSON([]byte(`{"b":"AP8Q","t":"abcd","same":"AP8Q"}`))
		if strings.HasSuffix(line, "empty") {
			tree, err = data.ParseJSON([]byte(`{"b":"","t":"","list":[]}`))
		}
		headers := []record.Header{{Key: change.HeaderTypes, Value: []byte(`{"b":"bytes"}`)}}
		r := connect.Record{Topic: "t", Value: data.Value{Tree: tree}, Headers: headers}
		if err == nil {
			_, err = chainOf(t, line).Apply(&r)
		}
		var got string
		for _, h := range r.Headers {
			got += string(h.Value)
		}
		if err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", line, got, err, want)
		}
	}
}

// Goal: text that is masked does not pass for empty bytes that the same chain has dropped.
func TestTypesHeaderOfMaskedText(t *testing.T) {
	r := connect.Record{
		Topic: "t", Value: data.Value{Tree: data.Object{{Name: "b", Value: ""}, {Name: "t", Value: "text"}}},
		Headers: []record.Header{{Key: change.HeaderTypes, Value: []byte(`{"b":"bytes"}`)}},
	}
	chain, problems := transform.NewChain(connect.Config{
		"transforms": "a,b", "transforms.a.type": "ReplaceField$Value", "transforms.a.exclude": "b",
		"transforms.b.type": "MaskField$Value", "transforms.b.fields": "t",
	}, transform.BuiltIn())
	if problems != nil {
		t.Fatal(problems)
	}
	_, err := chain.Apply(&r)
	if got := string(r.Headers[0].Value); err != nil || got != `{"b":"bytes"}` {
		t.Errorf("got %s, %v", got, err)
	}
}

package transform

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var insertHeader = connect.Transform{
	Name: "InsertHeader", Doc: "Adds a header with a fixed text.",
	Keys: []connect.Key{{Name: "header", Required: true, Doc: "its name"}, {Name: "value.literal", Required: true, Doc: "its text"}},
	New: func(c connect.Config) (connect.Step, []connect.Problem) {
		h := record.Header{Key: c["header"], Value: []byte(c["value.literal"])}
		return func(r *connect.Record) (bool, error) {
			r.Headers = append(slices.Clip(r.Headers), h)
			return true, nil
		}, nil
	},
}

var dropHeaders = connect.Transform{
	Name: "DropHeaders", Doc: "Drops headers by their names.",
	Keys: []connect.Key{{Name: "headers", Type: connect.List, Required: true, Doc: "the names"}},
	New: func(c connect.Config) (connect.Step, []connect.Problem) {
		names := c.List("headers")
		named := func(h record.Header) bool { return slices.Contains(names, h.Key) }
		return func(r *connect.Record) (bool, error) {
			if slices.ContainsFunc(r.Headers, named) {
				r.Headers = slices.DeleteFunc(slices.Clone(r.Headers), named)
			}
			return true, nil
		}, nil
	},
}

var headerFrom = sided{
	name: "HeaderFrom", doc: "Copies or moves fields into headers.", new: newHeaderFrom,
	keys: []connect.Key{
		{Name: "fields", Type: connect.List, Required: true, Doc: "the fields"},
		{Name: "headers", Type: connect.List, Required: true, Doc: "the name of a header for each field"},
		{Name: "operation", Required: true, Choices: []string{"copy", "move"}, Doc: "copy or move"},
		defaultsKey, syntaxKey,
	},
}

func newHeaderFrom(c connect.Config) (edit, []connect.Problem) {
	fields, problems := listedFields(c, "fields")
	names, d := c.List("headers"), defaultsOf(c)
	if problems == nil && len(names) != len(fields) {
		return nil, connect.Problemf("headers", "has %d names for %d fields: give one for each", len(names), len(fields))
	}
	rest := edit(func(v data.Value, _ *connect.Record) (data.Value, error) { return v, nil })
	if c["operation"] == "move" {
		rules := make([]rule, len(fields))
		for i, f := range fields {
			rules[i] = rule{f, dropped}
		}
		rest = reshaping(rules, d)
	}
	return func(v data.Value, r *connect.Record) (data.Value, error) {
		headers := slices.Grow(slices.Clip(r.Headers), len(fields))
		for i, f := range fields {
			field, err := d.pick(v, f)
			if err != nil {
				return v, err
			}
			headers = append(headers, headerOf(names[i], field))
		}
		r.Headers = headers
		return rest(v, r)
	}, problems
}

func headerOf(name string, v data.Value) record.Header {
	if v.Tree == nil {
		return record.Header{Key: name}
	}
	return record.Header{Key: name, Value: appendJava([]byte{}, v, false)}
}

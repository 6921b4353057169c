package transform

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var insertField = sided{
	name: "InsertField", doc: "Adds fields with the record's topic, partition, offset or time, or with a fixed text.", new: newInsertField,
	keys: []connect.Key{
		{Name: "topic.field", Doc: "the field for the topic; a trailing ! makes this or any of the other fields required"},
		{Name: "partition.field", Doc: "the field for the partition"},
		{Name: "offset.field", Doc: "the field for the offset, in a sink"},
		{Name: "timestamp.field", Doc: "the field for the timestamp"},
		{Name: "static.field", Doc: "the field for static.value"},
		{Name: "static.value", Doc: "a fixed text"},
		defaultsKey, syntaxKey,
	},
}

// insertion is a field that InsertField adds.
type insertion struct {
	key    string
	schema data.Schema
	of     func(r *connect.Record) any // returns nil if the record has no such value
	field  *Field
}

func isOfSink(r *connect.Record) bool { return r.Place.Topic != "" }

func partitionOf(r *connect.Record) any {
	if !isOfSink(r) && !r.Pinned {
		return nil
	}
	return int32(r.Place.Number)
}

func timeOf(r *connect.Record) any {
	if r.Time.IsZero() {
		return nil
	}
	return time.UnixMilli(r.Time.UnixMilli()).UTC()
}

func insertionsOf(c connect.Config) (all []*insertion, problems []connect.Problem) {
	static := any(c["static.value"])
	for _, in := range []*insertion{
		{key: "topic.field", schema: data.Schema{Type: data.TypeString}, of: func(r *connect.Record) any { return r.Topic }},
		{key: "partition.field", schema: data.Schema{Type: data.TypeInt32}, of: partitionOf},
		{key: "offset.field", schema: data.Schema{Type: data.TypeInt64}, of: func(r *connect.Record) any { return int64(r.Place.Offset) }},
		{key: "timestamp.field", schema: timeSchemas["timestamp"], of: timeOf},
		{key: "static.field", schema: data.Schema{Type: data.TypeString}, of: func(*connect.Record) any { return static }},
	} {
		if c[in.key] == "" {
			continue
		}
		name, required := strings.CutSuffix(c[in.key], "!")
		in.schema.Optional = !required
		if !required {
			name = strings.TrimSuffix(name, "?")
		}
		fields, more := fieldsOf(c, in.key, name)
		if problems = append(problems, more...); more == nil {
			in.field, all = fields[0], append(all, in)
		}
	}
	return all, problems
}

func newInsertField(c connect.Config) (edit, []connect.Problem) {
	all, problems := insertionsOf(c)
	switch {
	case problems != nil:
		return nil, problems
	case c["static.field"] != "" && c["static.value"] == "":
		return nil, connect.Problemf("static.value", "is needed beside static.field")
	case len(all) == 0:
		return nil, connect.Problemf("static.field", "is needed, or one of topic.field, partition.field, offset.field and timestamp.field")
	}
	d, top, sinksOnly := defaultsOf(c), derived(required), c["offset.field"] != ""
	return func(v data.Value, r *connect.Record) (data.Value, error) {
		if sinksOnly && !isOfSink(r) {
			return v, errors.New("a record of a source has no offset yet: offset.field is for sinks")
		}
		v, err := d.own(v)
		if err == nil {
			v.Schema, err = top(v.Schema)
		}
		for i := 0; i < len(all) && err == nil; i++ {
			v, err = all[i].into(v, all[i].of(r))
		}
		return v, err
	}, nil
}

func (in *insertion) into(v data.Value, tree any) (data.Value, error) {
	path := in.field.place(v)
	if v.Schema == nil {
		if tree == nil {
			return v, nil
		}
		if t, ok := tree.(time.Time); ok {
			tree = t.UnixMilli()
		}
	} else if _, there := defaults(false).at(v, path); there && path != nil {
		return v, fmt.Errorf("the schema has a field %q already: choose another name in %s", in.field.name, in.key)
	} else if tree == nil && !in.schema.Optional {
		return v, fmt.Errorf("the record has nothing for %s, which is not optional: take the ! off its name", in.key)
	}
	return in.field.put(v, path, data.Value{Schema: &in.schema, Tree: tree})
}

var setSchemaMetadata = sided{
	name: "SetSchemaMetadata", doc: "Gives the schema a name or a version.", new: newSetSchemaMetadata,
	keys: []connect.Key{
		{Name: "schema.name", Doc: "the name"},
		{Name: "schema.version", Type: connect.Int, Min: 1, Max: 1<<31 - 1, Doc: "the version"},
		defaultsKey,
	},
}

func newSetSchemaMetadata(c connect.Config) (edit, []connect.Problem) {
	name, version, d := c["schema.name"], c.Int("schema.version"), defaultsOf(c)
	if name == "" && version == 0 {
		return nil, connect.Problemf("schema.name", "is needed, or schema.version")
	}
	schema := derived(func(s *data.Schema) (*data.Schema, error) {
		out := *s
		if name != "" && name != s.Name {
			out.Name = name
			if isKafkaLogical(name) || isKafkaLogical(s.Name) {
				return nil, errors.New("the name of a decimal, a date or a time is its type: change it with Cast or TimestampConverter")
			}
		}
		if version != 0 {
			out.Version = version
		}
		return &out, nil
	})
	return func(v data.Value, _ *connect.Record) (_ data.Value, err error) {
		if v.Schema == nil {
			return v, errors.New("there is no schema to name: use a converter that has schemas")
		}
		if v.Schema.Type == data.TypeStruct {
			if v, err = d.own(v); err != nil {
				return v, err
			}
		}
		v.Schema, err = schema(v.Schema)
		return v, err
	}, nil
}
